# shellcheck shell=sh disable=SC2016,SC2154
# Prints those of the UDP $ports on which an old machine answers SIP at its own $address.
request="OPTIONS sip:$address SIP/2.0\r\nVia: SIP/2.0/UDP $address;rport;branch=z9hG4bK$$\r\n"
request="${request}Max-Forwards: 70\r\nFrom: <sip:palisade@$address>;tag=$$\r\nTo: <sip:$address>\r\n"
request="${request}Call-ID: palisade-$$\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n"
for port in $ports; do
    # The printf of bash would send each line as a packet of its own.
    timeout 1 bash -c 'exec 3<>"/dev/udp/$0/$1"; env printf "$2" >&3; head -c 7 <&3' "$address" "$port" "$request" 2>/dev/null |
        grep -q SIP/2.0 && echo "$port" &
done
wait
