<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Quorate</short>
  <description>Heartbeats, messages, replicated disks and live migration between the hosts of a Quorate cluster.</description>
  <port protocol="udp" port="5405"/>
  <port protocol="tcp" port="5407"/>
  <port protocol="tcp" port="17400-18399"/>
  <port protocol="tcp" port="49152-49215"/>
  <protocol value="esp"/>
</service>
