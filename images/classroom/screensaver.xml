<?xml version="1.0" encoding="UTF-8"?>
<!-- The next pupil can log a locked session out. farm's watch-idle locks an idle screen. Only root can change these. -->
<channel name="xfce4-screensaver" version="1.0" unlocked="root">
  <property name="saver" type="empty">
    <property name="idle-activation" type="empty">
      <property name="enabled" type="bool" value="false"/>
    </property>
  </property>
  <property name="lock" type="empty">
    <property name="logout" type="empty">
      <property name="enabled" type="bool" value="true"/>
      <property name="delay" type="int" value="0"/>
      <property name="command" type="string" value="xfce4-session-logout --logout --fast"/>
    </property>
    <property name="user-switching" type="empty">
      <property name="enabled" type="bool" value="false"/>
    </property>
  </property>
</channel>
