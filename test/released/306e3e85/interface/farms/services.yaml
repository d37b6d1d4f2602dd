# Forms of values that every-key.yaml lacks.
name: services
sealed: false
tls: {}
batch: slurm
backup: { to: "sftp:backup@nas.test:/srv/lab", password_file: state/another-password }
user_quota: none
vars: { printers: [lp1], quiet: true }
tags: { window: { vars: { printers: null } } }
users: { ann: { uid: 1001, quota: none } }
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles:
  default:
    power: { ipmi: { privilege: operator, cipher: 17 } }
    openmosix: { adopt: all, people_first: "07:30-16:00", away_after: 1 }
nodes:
  n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.10, power: { ipmi: { privilege: user, cipher: 3 } }, openmosix: { people_first: false, away_after: 1440 } }
