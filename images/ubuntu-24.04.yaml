# Ubuntu 24.04 LTS with systemd, udev, a D-Bus for logind, and Node.js for the agent. Needs the keys of Ubuntu's archive on the server
# that builds it: package ubuntu-keyring, which Ubuntu and Debian 13 have.
distribution: ubuntu
suite: noble

# mirror: http://de.archive.ubuntu.com/ubuntu     default: the Ubuntu mirror this server uses itself, else archive.ubuntu.com
# keyring: ./ubuntu-archive-keyring.gpg           default: /usr/share/keyrings/ubuntu-archive-keyring.gpg

epoch: 2026-01-01T00:00:00Z

packages:
  - systemd-sysv
  - udev
  - dbus
  - kmod
  - iproute2
  - iputils-ping
  - procps
  - nfs-common
  - systemd-timesyncd   # takes the time from the server
  - netbase
  - libnss-systemd   # for `users` of farm.yaml (farm docs nodes/users)
  - openssh-server   # for farm ssh and farm cp
  - openssh-client   # for ssh between nodes

  # farm's programs on the nodes call these too. They are named so that they stay when other packages stop depending on them.
  - systemd
  - libkmod2     # systemd and udev load drivers with it
  - rpcbind      # for rpc.statd
  - openssh-sftp-server
  - login
  - passwd
  - libpam-modules
  - mount
  - util-linux
  - hostname
  - perl-base
  - mawk
  - tzdata

# For virtual machines, linux-image-virtual is smaller: it lacks most drivers of network cards.
kernel: linux-image-generic

modules:
  - ethernet
  - virtual
  - usb-ethernet
  - keyboard
  - nfs
  - squashfs
  - overlay
  - disk

exclude:
  - /usr/share/man/*
  - /usr/share/info/*
  - /usr/share/doc/*/changelog*
  - /usr/share/doc/*/NEWS*
  - /usr/share/locale/*
  - /usr/share/bug/*

start: needed

files:
  /etc/systemd/system/apt-daily.timer: { link: /dev/null }
  /etc/systemd/system/apt-daily-upgrade.timer: { link: /dev/null }
  /etc/systemd/system/dpkg-db-backup.timer: { link: /dev/null }
  /etc/systemd/system/motd-news.timer: { link: /dev/null }
  /etc/systemd/system/nfs-blkmap.service: { link: /dev/null }
  /etc/machine-id: { content: "", mode: "0444" }
  /etc/.updated: { content: "" }
  /var/.updated: { content: "" }
  # Users may ping without a file capability, which NFS cannot carry (icmp(7)).
  /etc/sysctl.d/10-farm-ping.conf:
    content: |
      net.ipv4.ping_group_range = 0 2147483647

  /etc/default/locale:
    content: |
      LANG=C.UTF-8
