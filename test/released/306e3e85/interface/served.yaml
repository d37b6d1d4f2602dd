# Takes the place of the fixture's farm.yaml for calls.txt, routes.txt and template-values.txt.
name: lab
sealed: false
domain: farm.test
http_port: 8088
reserve: 0
tls: { port: 8443 }
page: { group: teachers }
upload: { limit: 4m }
backup: { to: ../backups, keep: { daily: 7, weekly: 5, monthly: 12 } }
batch: { queue: slurm, sleep_after: 30m, give_way: true }
user_quota: 256k
vars: { site: north, room: 007, release: 1.10, ntp: { server: 10.0.0.1, key: 7 } }
tags:
  window: { vars: { ntp: { key: 8 } } }
ssh_keys:
  - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDZnkFZcwycEYGnPWL8qnNDNwMtpW8IOZjbgTXYDzTm6 state/ssh-key
networks:
  main: { interface: farm0, address: 10.11.0.1/24, range: 10.11.0.10-10.11.0.99, router: 10.11.0.254 }
profiles:
  default: { image: lab, shared: [/home], openmosix: { adopt: users }, vars: { site: north-wing } }
  desks: { inherit: default, root: ram }
  shop: { image: shop }
nodes:
  n1: { id: 1, mac: "52:54:00:11:00:01", ip: 10.11.0.10, tags: [window], vars: { cards: { ib0: 10.20.0.1 }, ntp: { server: 10.0.0.9 } } }
  n2: { id: 2, mac: ["52:54:00:11:01:02", "52:54:00:11:00:02"], ip: 10.11.0.11, profile: desks }
  kiosk: { id: 3, mac: "52:54:00:11:00:03", ip: 10.11.0.12 }
  n6: { id: 6, mac: "52:54:00:11:06:15", ip: 10.11.0.15 }
groups:
  pupils: { gid: 2000 }
users:
  ann: { uid: 1500, quota: 4m, full_name: Ann Example, groups: [pupils] }
  bob: { uid: 1502 }
