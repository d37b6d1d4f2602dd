# Debian 12, for hardware and software that needs kernel 6.1.
# A node with 512 MB of memory runs it.
suite: bookworm

# mirror: http://ftp.de.debian.org/debian     default: the Debian mirror this server uses itself, else deb.debian.org

# Timestamps in the image are clamped to this date, for reproducible builds (SOURCE_DATE_EPOCH).
epoch: 2026-01-01T00:00:00Z

# Installed in addition to the Essential and Required packages, without Recommends.
packages:
  - systemd-sysv
  - udev
  - dbus
  - kmod
  - iproute2
  - iputils-ping
  - procps
  - nfs-common   # for shared paths, with the rpc.statd that their locks need (farm docs images/shared-paths)
  - systemd-timesyncd   # takes the time from the server
  - netbase      # mount.nfs looks tcp up in its /etc/protocols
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

# Unpacked, not installed: a node boots with farm's initramfs, not with one built by the package's scripts.
kernel: linux-image-amd64

# Firmware for wired NICs, in the initramfs.
nic_firmware: true

# Which modules go into the initramfs; the root has all of them.
modules:
  - ethernet
  - virtual
  - usb-ethernet
  - keyboard
  - nfs
  - squashfs   # for root: ram and stream, with overlay
  - overlay
  - disk       # for farm boot NODE reinstall

# Shell patterns of paths that dpkg does not unpack.
exclude:
  - /usr/share/man/*
  - /usr/share/info/*
  - /usr/share/doc/*/changelog*
  - /usr/share/doc/*/NEWS*
  - /usr/share/locale/*
  - /usr/share/bug/*

start: needed

files:
  # Two hundred nodes need not each look for updates of a root that they share.
  /etc/systemd/system/apt-daily.timer: { link: /dev/null }
  /etc/systemd/system/apt-daily-upgrade.timer: { link: /dev/null }
  /etc/systemd/system/dpkg-db-backup.timer: { link: /dev/null }

  # pNFS over block devices, which a diskless node has none of.
  /etc/systemd/system/nfs-blkmap.service: { link: /dev/null }

  # Each node writes its own machine id into its private tree. Without this empty file, systemd would take each boot for the first one, and enable every
  # preset unit.
  /etc/machine-id: { content: "", mode: "0444" }

  # These files say that updates of /usr are complete. Without them, each node would repeat that work at its first boot (systemd-update-done.service(8)).
  /etc/.updated: { content: "" }
  /var/.updated: { content: "" }

  # Users may ping without a file capability, which NFS cannot carry (icmp(7)).
  /etc/sysctl.d/10-farm-ping.conf:
    content: |
      net.ipv4.ping_group_range = 0 2147483647

  /etc/default/locale:
    content: |
      LANG=C.UTF-8
