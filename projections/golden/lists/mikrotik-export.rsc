# 2027-03-01 10:00:00 by RouterOS 7.16
/ip address
add address=203.0.113.1/24 interface=ether1 network=203.0.113.0
/ip firewall address-list
add address=192.0.2.7 comment="guessed passwords" list=sip-ban
add address=198.51.100.0/24 comment="a long comment that does not fit" list=\
    sip-ban
add address=192.0.2.8 disabled=yes list=sip-ban
add address=192.0.2.9 list=trusted
:do { add address=192.0.2.16-192.0.2.31 list=sip-ban timeout=1d } on-error={}
/ip firewall filter
add action=drop chain=input src-address=192.0.2.10
add chain=input src-address=192.0.2.11
