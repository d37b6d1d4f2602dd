# A school desktop: Xfce, Firefox, LibreOffice and educational software. Accounts come from `users` in farm.yaml.
# For every key, see: farm docs reference/recipe
# For a recipe of your own: farm image recipe NAME --from classroom --add PACKAGE...
from: debian-13

components: [main, non-free-firmware]

language: server
keyboard: server
timezone: server
translations: [firefox-esr-l10n, libreoffice-l10n, hunspell]

packages:
  # Screen, keyboard, mouse and sound. Without their firmware, Radeon and Intel's newer graphics show nothing,
  # and Intel PCs with a digital microphone are silent.
  - xserver-xorg-core
  - xserver-xorg-input-libinput
  - xserver-xorg-video-fbdev
  - xserver-xorg-video-vesa
  - x11-xserver-utils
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
  - xfce4-terminal
  - xfdesktop4
  - xfwm4
  - thunar
  - thunar-volman
  - gvfs
  - eject
  - xdg-user-dirs
  - adwaita-icon-theme
  - tango-icon-theme
  - librsvg2-common
  - fonts-dejavu-core
  - fonts-liberation
  - fonts-wqy-microhei   # Chinese, Japanese and Korean; DejaVu has Arabic

  # The screen lock. It runs as the user, who cannot read /etc/userdb/*.user-privileged: userdbd tells PAM the user's own hash.
  - xfce4-screensaver
  - systemd-userdbd

  # For `printer` and `veyon` of farm.yaml. cups has the filters for printers that do not take PDF.
  - cups
  - veyon-service
  - veyon-master

  # For `guest` and `kiosk` of farm.yaml: a guest's firewall, and the time since the last key press.
  - nftables
  - xprintidle

  # Everyday applications.
  - firefox-esr
  - ca-certificates
  - libreoffice-writer
  - libreoffice-calc
  - libreoffice-impress
  - libreoffice-gtk3
  - mousepad
  - ristretto
  - galculator
  - xarchiver
  - thunar-archive-plugin
  - unzip
  - zip

  # Educational software: games for ages 2 to 10, painting, arithmetic, Python.
  - gcompris-qt
  - tuxpaint
  - tuxmath
  - thonny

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

  # The screen locks only when its user asks for it.
  /etc/xdg/xfce4/xfconf/xfce-perchannel-xml/xfce4-screensaver.xml:
    content: |
      <?xml version="1.0" encoding="UTF-8"?>
      <channel name="xfce4-screensaver" version="1.0">
        <property name="saver" type="empty">
          <property name="idle-activation" type="empty">
            <property name="enabled" type="bool" value="false"/>
          </property>
        </property>
      </channel>

  /usr/libexec/thunar-archive-plugin/xarchiver.tap: { source: classroom/xarchiver.tap, mode: "0755" }

  # farm.yaml starts Veyon and CUPS. As Debian sets Veyon up, any user's password would open every screen.
  /etc/systemd/system/veyon.service: { link: /dev/null }
  /etc/systemd/system/multi-user.target.wants/veyon.service: { link: /dev/null }
  /etc/systemd/system/multi-user.target.wants/cups.service: { link: /dev/null }
  /etc/systemd/system/multi-user.target.wants/cups.path: { link: /dev/null }
  /etc/systemd/system/sockets.target.wants/cups.socket: { link: /dev/null }
  /etc/systemd/system/printer.target.wants/cups.service: { link: /dev/null }
  /etc/modules-load.d/cups-filters.conf: { content: "" }

  # Veyon's menu entry is for teachers, who get it from the server.
  /usr/share/applications/veyon-master.desktop: { content: "[Desktop Entry]\nType=Application\nName=Veyon Master\nHidden=true\n" }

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

  /etc/lightdm/lightdm-gtk-greeter.conf.d/farm.conf:
    content: |
      [greeter]
      background=/usr/share/backgrounds/xfce/xfce-blue.jpg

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
  /usr/local/bin/libreoffice: { source: classroom/libreoffice, mode: "0755" }
