# The default node image: Debian 13 with systemd, udev, a D-Bus for logind, and Node.js for the agent.
# A node with 512 MB of memory runs it.
# For every key, see: farm docs reference/recipe
suite: trixie

epoch: 2026-01-01T00:00:00Z

packages:
  - systemd-sysv
  - udev
  - dbus
  - kmod
  - iproute2
  - iputils-ping
  - procps
  - nfs-common   # for shared paths, with the rpc.statd that their locks need (farm docs images/shared-paths)
  - libnss-systemd   # for `users` of farm.yaml (farm docs nodes/users)
  - criu         # migrates jobs (farm docs jobs/self-contained)
  - systemd-timesyncd   # takes the time from the server
  - netbase      # mount.nfs looks tcp up in its /etc/protocols
  - openssh-server   # for farm ssh and farm cp
  - openssh-client   # for ssh between nodes
  - nbd-client   # these three for `swap` of farm.yaml (farm docs nodes/memory)
  - dmsetup
  - nbdkit
  - systemd-repart   # these two for `disks` of farm.yaml (farm docs nodes/storage)
  - e2fsprogs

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

modules:
  - ethernet
  - virtual
  - usb-ethernet
  - keyboard
  - nfs
  - squashfs   # for root: ram and stream, with overlay
  - overlay
  - disk       # for farm boot NODE reinstall, and farm media --all

# The initramfs gets the firmware without which a wired NIC has no link, such as Broadcom's in Dell and HP servers. It
# comes from non-free-firmware, and is not installed in the root.
nic_firmware: true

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

  # The first connection starts sshd, so that a boot does not wait for it. Its host key comes from the server.
  /etc/systemd/system/multi-user.target.wants/ssh.service: { link: /dev/null }
  /etc/systemd/system/sockets.target.wants/ssh.socket: { link: /usr/lib/systemd/system/ssh.socket }
  /etc/systemd/system/sshd-keygen.service: { link: /dev/null }
  /etc/systemd/system-generators/systemd-ssh-generator: { link: /dev/null }

  # These would make snapshots on a local disk with LVM.
  /etc/systemd/system/e2scrub_all.timer: { link: /dev/null }
  /etc/systemd/system/e2scrub_reap.service: { link: /dev/null }

  # pNFS over block devices, which a diskless node has none of.
  /etc/systemd/system/nfs-blkmap.service: { link: /dev/null }

  # Each node writes its own machine id into its private tree. Without this empty file, systemd would take each boot for the first one, and enable every
  # preset unit.
  /etc/machine-id: { content: "", mode: "0444" }

  # These files say that updates of /usr are complete. Without them, each node would repeat that work at its first boot (systemd-update-done.service(8)).
  /etc/.updated: { content: "" }
  /var/.updated: { content: "" }

  # CRIU cannot dump io_uring, which Node.js uses if it is available (farm docs jobs/self-contained).
  /etc/sysctl.d/50-farm-jobs.conf:
    content: |
      kernel.io_uring_disabled = 2

  # Users may ping without a file capability, which NFS cannot carry (icmp(7)).
  /etc/sysctl.d/10-farm-ping.conf:
    content: |
      net.ipv4.ping_group_range = 0 2147483647

  /etc/default/locale:
    content: |
      LANG=C.UTF-8

  # At boot, systemd-tmpfiles replaces the file above by a link to this one. If it is missing, every login logs an error.
  /etc/locale.conf:
    content: |
      # The recipe of this image has no `language`.
