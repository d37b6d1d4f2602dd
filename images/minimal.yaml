# The smallest node: a static busybox as init, shell and everything else, on Debian 13's kernel. Its root is 2 MB, packed 1 MB.
# The node boots, mounts the shared paths of its profile, reports to the server, and has a login on its consoles. Without an agent it is no
# member of the cluster. Use it for machines that run one program of yours, to try hardware, and as a start for images of your own.

# Packages in this list are unpacked with their dependencies, not installed: none of their scripts run. For SSH, add dropbear-bin.
base: busybox
suite: trixie
epoch: 2026-01-01T00:00:00Z
packages: []

# Only the initramfs has modules. It loads the drivers for all devices of the machine; devices that are plugged in later get none.
modules:
  - ethernet
  - virtual
  - usb-ethernet
  - keyboard
  - nfs
  - squashfs
  - overlay

files:
  /etc/inittab:
    content: |
      ::sysinit:/etc/init.d/rcS
      ::respawn:/sbin/syslogd -n -C64
      ::respawn:/sbin/klogd -n
      ::respawn:/etc/init.d/live
      tty1::respawn:/etc/init.d/console
      ttyS0::respawn:/etc/init.d/console
      ::ctrlaltdel:/sbin/reboot
      ::shutdown:/etc/init.d/live leaving

  /etc/init.d/rcS:
    mode: "0755"
    content: |
      #!/bin/sh
      # The initramfs has mounted /dev, /proc, /sys and /run, loaded drivers and configured the NIC.
      mkdir -p /dev/pts /dev/shm
      mount -t devpts -o gid=5,mode=0620 devpts /dev/pts
      mount -t tmpfs -o nosuid,nodev tmpfs /dev/shm
      mount -t tmpfs -o nosuid,nodev tmpfs /tmp
      [ ! -s /etc/hostname ] || hostname -F /etc/hostname
      ip link set lo up
      # Mounts the shared paths of the profile, without locks: those need rpc.statd.
      while read -r what where type options rest; do
          [ "$type" = nfs ] || continue
          mkdir -p "$where"
          options=$(echo "$options" | tr , '\n' | grep -v ^x- | tr '\n' ,)
          mount -i -t nfs -o "${options}nolock,addr=${what%%:*}" "$what" "$where"
      done </etc/fstab

  # Reports every five seconds that this node is up, as the agent does in a full image.
  /etc/init.d/live:
    mode: "0755"
    content: |
      #!/bin/sh
      . /run/farm/boot.env
      stage=${1:-up}
      while :; do
          sh /run/farm/report-stage "$FARM_SERVER" "$FARM_MAC" "$stage" "busybox, Linux $(uname -r)" 2>/dev/null
          [ "$stage" = up ] || exit 0
          sleep 5
      done

  # Login prompt. With console_login in the profile, an overlay adds the file tested here and a root shell starts.
  /etc/init.d/console:
    mode: "0755"
    content: |
      #!/bin/sh
      stty sane 2>/dev/null || exec sleep 3600 # there is no such port
      if [ -e /etc/systemd/system/serial-getty@.service.d/autologin.conf ]; then
          cd /root && HOME=/root USER=root LOGNAME=root exec sh -l
      fi
      exec getty 0 - linux

  # No account has a password. To set one, override /etc/passwd and /etc/shadow in overlays/root.
  /etc/passwd:
    content: |
      root:*:0:0:root:/root:/bin/sh
      nobody:*:65534:65534:nobody:/:/bin/false
  /etc/group:
    content: |
      root:x:0:
      tty:x:5:
      nogroup:x:65534:
  /etc/profile:
    content: |
      export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin
      export PS1='\h:\w\$ '
  /etc/os-release:
    content: |
      ID=farm-minimal
      PRETTY_NAME="farm minimal (busybox)"
