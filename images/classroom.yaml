# A school desktop: Xfce, Firefox, LibreOffice and educational software. Accounts come from `users` in farm.yaml.
# For every key, see: farm docs reference/recipe
# For a recipe of your own: farm image recipe NAME --from classroom --add PACKAGE...
from: debian-13

components: [main, non-free-firmware]

language: server
keyboard: server
timezone: server
translations: [firefox-esr-l10n, libreoffice-l10n, hunspell, hyphen]

packages:
  # Screen, keyboard, mouse and sound. Without their firmware, Radeon and Intel's newer graphics show nothing,
  # and Intel PCs with a digital microphone are silent.
  - xserver-xorg-core
  - xserver-xorg-input-libinput
  - xserver-xorg-video-fbdev
  - xserver-xorg-video-vesa
  - x11-xserver-utils
  - va-driver-all   # lets the graphics card decode films
  - firmware-amd-graphics
  - firmware-intel-graphics
  - firmware-intel-sound
  - firmware-sof-signed
  - alsa-utils      # unmutes a sound card, which starts muted
  - alsa-ucm-conf   # describes the inputs and outputs of Intel's newer sound cards
  - pulseaudio
  - pavucontrol

  # Login, and permission to power off the PC.
  - lightdm
  - lightdm-gtk-greeter
  - libpam-systemd
  - dbus-user-session
  - polkitd

  # The desktop. gvfs and thunar-volman open USB sticks, and udisks ejects them with eject.
  - xfce4-session
  - xfce4-panel
  - xfce4-settings
  - xfce4-appfinder
  - xfce4-pulseaudio-plugin
  - xfce4-notifyd
  - xfce4-screenshooter
  - xfce4-taskmanager
  - xfce4-terminal
  - xfdesktop4
  - xfwm4
  - thunar
  - thunar-volman
  - tumbler   # thumbnails, without which the picture viewer starts with an error
  - gvfs
  - eject
  - xdg-user-dirs
  - xdg-utils        # programs open links and files with these two
  - libglib2.0-bin
  - libnotify-bin    # notices and dialogs for scripts; Thonny's file dialogs need zenity too
  - zenity
  - adwaita-icon-theme
  - tango-icon-theme
  - librsvg2-common
  - fonts-dejavu-core
  - fonts-liberation          # these three keep the layout of Word's documents
  - fonts-crosextra-carlito
  - fonts-crosextra-caladea
  - fonts-noto-color-emoji
  - fonts-wqy-microhei   # Chinese, Japanese and Korean; DejaVu has Arabic

  # The screen lock. It runs as the user, who cannot read /etc/userdb/*.user-privileged: userdbd tells PAM the user's own hash.
  - xfce4-screensaver
  - systemd-userdbd
  - xss-lock    # for `lock_after` and `log_out_after` of farm.yaml
  - x11-utils   # with its xprop, a player that has crashed no longer keeps the screen unlocked

  # For `printer` and `veyon` of farm.yaml. cups has the filters for printers that do not take PDF.
  - cups
  - veyon-service
  - veyon-master
  - qt6-translations-l10n

  # For `guest` and `kiosk` of farm.yaml: a guest's firewall, and the time since the last key press.
  - nftables
  - xprintidle

  # Everyday applications.
  - firefox-esr
  - ca-certificates
  - libreoffice-writer
  - libreoffice-calc
  - libreoffice-impress
  - libreoffice-math
  - libreoffice-gtk3
  - python3-uno         # LibreOffice's wizards
  - gstreamer1.0-gtk3   # films in a presentation
  - evince
  - parole
  - mousepad
  - ristretto
  - webp-pixbuf-loader   # pictures from the web, and from telephones
  - heif-gdk-pixbuf
  - galculator
  - xarchiver
  - thunar-archive-plugin
  - unzip
  - zip
  - 7zip
  - bzip2
  - xz-utils

  # Educational software: games for ages 2 to 10, painting, arithmetic, Python.
  - gcompris-qt
  - tuxpaint
  - tuxmath
  - thonny
  - xsel   # keeps what was copied in Thonny

# The desktop waits for tumbler, and this plugin makes that load all of GStreamer at each user's first login.
exclude:
  - /usr/lib/x86_64-linux-gnu/tumbler-1/plugins/tumbler-gst-thumbnailer.so

scripts:
  # Removes the keys of programs that the image lacks, which would only show an error.
  - run: |
      keys=/etc/xdg/xfce4/xfconf/xfce-perchannel-xml/xfce4-keyboard-shortcuts.xml
      command -v orca >/dev/null || sed -i '/value="orca"/d' $keys
      command -v thunderbird >/dev/null || sed -i '/--launch MailReader"/d' $keys
  # Removes the buttons of the logout dialog that a node does not obey.
  - run: |
      for button in Suspend Hibernate HybridSleep SwitchUser; do
        buttons="$buttons<property name='Show$button' type='bool' value='false'/>"
      done
      sed -i "s|^</channel>|<property name='shutdown' type='empty'>$buttons</property>\n&|" \
        /etc/xdg/xfce4/xfconf/xfce-perchannel-xml/xfce4-session.xml

files:
  /etc/xdg/xfce4/panel/default.xml: { source: classroom/panel.xml }

  # Without shadows and transparency, which old graphics cards draw slowly; and with one workspace, so that no window gets lost.
  /etc/xdg/xfce4/xfconf/xfce-perchannel-xml/xfwm4.xml:
    content: |
      <?xml version="1.0" encoding="UTF-8"?>
      <channel name="xfwm4" version="1.0">
        <property name="general" type="empty">
          <property name="use_compositing" type="bool" value="false"/>
          <property name="workspace_count" type="int" value="1"/>
        </property>
      </channel>

  /etc/xdg/xfce4/xfconf/xfce-perchannel-xml/xfce4-screensaver.xml: { source: classroom/screensaver.xml }
  /etc/xdg/mimeapps.list: { source: classroom/mimeapps.list }
  /etc/udev/rules.d/90-farm-internal-disks.rules: { source: classroom/internal-disks.rules }

  /usr/libexec/thunar-archive-plugin/xarchiver.tap: { source: classroom/xarchiver.tap, mode: "0755" }

  # farm.yaml starts Veyon and CUPS. As Debian sets Veyon up, any user's password would open every screen.
  /etc/systemd/system/veyon.service: { link: /dev/null }
  /etc/systemd/system/multi-user.target.wants/veyon.service: { link: /dev/null }
  /etc/systemd/system/multi-user.target.wants/cups.service: { link: /dev/null }
  /etc/systemd/system/multi-user.target.wants/cups.path: { link: /dev/null }
  /etc/systemd/system/sockets.target.wants/cups.socket: { link: /dev/null }
  /etc/systemd/system/printer.target.wants/cups.service: { link: /dev/null }
  /etc/modules-load.d/cups-filters.conf: { content: "" }

  # Menu entries that are hidden. Teachers get Veyon's from the server, and x11vnc would open the screen to anybody.
  # The image has no mail program and no colour management, and the screen lock is set in farm.yaml.
  /usr/share/applications/veyon-master.desktop: { source: classroom/hidden.desktop }
  /usr/share/applications/x11vnc.desktop: { source: classroom/hidden.desktop }
  /usr/share/applications/xfce4-mail-reader.desktop: { source: classroom/hidden.desktop }
  /usr/share/applications/xfce4-color-settings.desktop: { source: classroom/hidden.desktop }
  /usr/share/applications/xfce4-screensaver-preferences.desktop: { source: classroom/hidden.desktop }

  # CUPS brings a random key pair that nothing uses, and that would make every build differ.
  /etc/ssl/private/ssl-cert-snakeoil.key: { content: "" }
  /etc/ssl/certs/ssl-cert-snakeoil.pem: { content: "" }

  # Without a DRM driver, logind calls no seat graphical, and LightDM would wait forever although fbdev or vesa work.
  # So it waits only until the graphics card is ready, or udev has loaded all drivers.
  /etc/lightdm/lightdm.conf.d/farm-any-graphics.conf:
    content: |
      [LightDM]
      logind-check-graphical=false
  /etc/systemd/system/lightdm.service.d/farm-any-graphics.conf:
    content: |
      [Service]
      ExecStartPre=-udevadm settle --timeout=60 --exit-if-exists=/run/udev/tags/master-of-seat/c226:0

  # With `quiet`, the initramfs has begun a bar of progress, which a text login would wipe out.
  /etc/systemd/system/farm-boot-progress.service: { source: classroom/boot-progress.service }
  /etc/systemd/system/sysinit.target.wants/farm-boot-progress.service: { link: ../farm-boot-progress.service }
  /etc/systemd/system/getty.target.wants/getty@tty1.service: { link: /dev/null }

  /usr/local/lib/farm/start-session: { source: classroom/start-session, mode: "0755" }
  /usr/share/lightdm/lightdm.conf.d/90-farm-start-session.conf:
    content: |
      [Seat:*]
      session-wrapper=/usr/local/lib/farm/start-session

  # Each user finds the PC as the first one did. A sound card would stay as loud or as mute as the last user has left it.
  /usr/local/lib/farm/end-session: { source: classroom/end-session, mode: "0755" }
  /etc/lightdm/lightdm.conf.d/farm-sessions.conf:
    content: |
      [Seat:*]
      allow-user-switching=false
      session-setup-script=/bin/sh -c "/usr/sbin/alsactl init; true"
      session-cleanup-script=/usr/local/lib/farm/end-session

  /etc/lightdm/lightdm-gtk-greeter.conf.d/farm.conf:
    content: |
      [greeter]
      background=/usr/share/backgrounds/xfce/xfce-blue.jpg

  # Games would keep a forgotten screen from locking.
  /etc/X11/Xsession.d/70farm-games: { content: "export SDL_VIDEO_ALLOW_SCREENSAVER=1\n" }

  # A graphics cache in the home directory would cross the network twice.
  /etc/environment: { content: "MESA_SHADER_CACHE_DISABLE=true\n" }

  # Firefox runs only the AutoConfig script that is named last. It reads defaults/pref from z to a, so any other wins.
  /etc/firefox-esr/farm.js: { source: classroom/firefox.js }
  /usr/lib/firefox-esr/farm-telemetry.cfg: { source: classroom/firefox-telemetry.js }
  /usr/lib/firefox-esr/defaults/pref/zz-farm.js:
    content: |
      pref("general.config.filename", "farm-telemetry.cfg");
      pref("general.config.obscure_value", 0);

  # LibreOffice's .lock names a host, and stays when that PC loses power: on any other it then asks whether to start.
  # A real lock tells whether it still runs there. Firefox has one of its own.
  /usr/lib/libreoffice/share/registry/farm.xcd: { source: classroom/libreoffice.xcd }
  /usr/local/bin/libreoffice: { source: classroom/libreoffice, mode: "0755" }
