#!/bin/sh
# Runs in a guest, with a key and its chain on standard input.
# Ends with 0 if port 5061 shows that certificate, and with 90 if that cannot be asked.
set -eu
pem=$(cat)
folder=/etc/palisade/tls hook=/etc/palisade/reload-certificate
part() { printf '%s\n' "$pem" | sed -n "/BEGIN $1/,/END $1/p"; }
first() { sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/{p;/END CERTIFICATE/q;}'; }
fail() { echo "$*"; exit 1; }

service=
for name in asterisk kamailio; do
    if [ -x /usr/local/sbin/make-sip-certificate ] && [ -d "/etc/$name" ]; then service=$name; fi
done
# Its start may be making a self-signed certificate in the same place.
[ -z "$service" ] || systemctl --quiet is-active "$service" || fail "$service does not run"

umask 022
mkdir -p $folder
cd $folder
if ! { part 'PRIVATE KEY' | cmp -s - key.pem && part CERTIFICATE | cmp -s - certificate.pem; }; then
    rm -f key.new certificate.new reloaded
    (umask 027 && part 'PRIVATE KEY' >key.new)
    part CERTIFICATE >certificate.new
    [ -z "$service" ] || chgrp "$service" key.new
    sync key.new certificate.new
    # No snapshot may hold a certificate beside another one's key: Kamailio would not start.
    rm -f certificate.pem
    mv key.new key.pem
    mv certificate.new certificate.pem
fi

own=/etc/$service/tls
if [ -n "$service" ] && [ "$(readlink "$own/certificate.pem")" != $folder/certificate.pem ]; then
    rm -f reloaded
    for file in certificate.pem key.pem; do
        [ ! -e "$own/$file" ] || mv --backup=numbered "$own/$file" "$own/$file.before"
    done
    ln -sf $folder/key.pem $folder/certificate.pem "$own"
fi

# Asks port 5061 at the address on which it listens.
shown() {
    port=$({ ss -ltn || netstat -ltn; } 2>/dev/null | awk '$4 ~ /:5061$/ { print $4; exit }')
    case $port in '') return ;; 0.0.0.0:* | '*:'* | :::*) port=127.0.0.1:5061 ;; esac
    timeout 10 openssl s_client -connect "$port" </dev/null 2>/dev/null | first
}

wanted=$(first <certificate.pem) seen=$(shown)
if [ ! -e reloaded ] || { [ -n "$service" ] && [ "${seen:-$wanted}" != "$wanted" ]; }; then
    case $service in
    # Asterisk reads the files again if their time has changed, and keeps its connections.
    asterisk) touch certificate.pem && asterisk -rx 'module reload res_pjsip.so' >/dev/null ;;
    kamailio) kamcmd tls.reload >/dev/null || true ;;
    esac
    if [ -x $hook ]; then $hook || fail "(exit code $? of $hook)"; fi
    if [ -x $hook ] || [ -n "$service" ]; then touch reloaded; fi
    seen=$(shown)
fi
[ "$seen" != "$wanted" ] || exit 0
[ -z "$service" ] || fail "$service does not show it on port 5061 after a reload"
[ -z "$seen" ] || fail "port 5061 shows another certificate; let $hook give it the files in $folder"
exit 90
