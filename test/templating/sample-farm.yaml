name: sample
domain: farm.lan
options: { ntp-servers: [10.11.0.1, 10.11.0.254] }
ssh_keys:
  - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIiAAu/ZhatQ2EuDehajhT5l7AH261Vp72nJkau4sN7y me@home
users:
  ann:
    uid: 1001
    full_name: Ann Example
    groups: [video, students]
    ssh_keys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIiAAu/ZhatQ2EuDehajhT5l7AH261Vp72nJkau4sN7y ann@home]
    password: "$6$farmfarm$Ft6nqvZMQqvWLoSsXhDBQn5n4Qz3kEyyFZQ4WlwQF9S1c0hF8zqHxqB8Tz0g1m3cS1pJw7c5pX0dYl1uPq2bW."
  bob: { uid: 1002, group: students, home: /srv/bob, shell: /bin/sh }
groups:
  students: { gid: 2000 }
printer: ipp://10.11.0.5/ipp/print
veyon: true
sealed: false
networks:
  main:
    interface: eth1
    address: 10.11.0.1/24
    range: 10.11.0.10-10.11.0.99
    router: 10.11.0.254
    name_servers: [9.9.9.9, 149.112.112.112]
profiles:
  default: {}
  lab:
    console_login: true
    always_on: true
    openmosix: { migrate: false, speed: 10000 }
    shared: [/home, { path: /opt/apps, access: ro }]
nodes:
  n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.10 }
  n2: { id: 2, mac: "52:54:00:12:34:57", ip: 10.11.0.11, profile: lab, openmosix: { block: true } }
  n3: { id: 7, mac: "52:54:00:12:34:58", ip: 10.11.0.20, options: { ntp-servers: 10.11.0.9 } }
