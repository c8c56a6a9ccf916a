/** What a host can run and what it lacks, in German. */
import type { Words } from '../../en';

export const readiness: Words['readiness'] = {
  firstServer: {
    image: (name) => `Image ${name}`,
    sizes: 'Größen des Servers',
    serverMemory: 'Sein RAM',
    serverCpus: 'Seine CPUs',
    serverDisk: 'Sein Speicherplatz',
  },
  lacks: {
    noService: 'Sein Engine-Dienst, der root braucht, läuft nicht.',
    serviceSilent: 'Sein Engine-Dienst antwortet nicht.',
    noPool: (kind) => `Er hat keinen Pool der Art ${kind}.`,
    notInstalled: (program) => `${program} ist nicht installiert.`,
    zfsOff: 'ZFS läuft nicht.',
    noZfsModule: 'Der laufende Kernel hat kein Modul für ZFS.',
    poolClosed: (pool) => `Der Pool ${pool} lässt sich nicht öffnen.`,
  },
  runThere: 'Führen Sie dies in einer Shell auf diesem Host aus:',
  addPool: 'Pool anlegen',
  noMachines: (host) =>
    `Auf Host ${host} ist die Hardware-Virtualisierung nicht aktiv; virtuelle Maschinen laufen dort nur mit langsamer Emulation. Container betrifft das nicht.`,
  virtualization: {
    cpu_flag_missing: 'Der Prozessor bietet sie nicht, oder sie ist in der Firmware ausgeschaltet.',
    kvm_device_missing: 'Der Kernel hat kein /dev/kvm.',
    kvm_permission_denied: 'Der Engine-Dienst darf /dev/kvm nicht öffnen.',
    software_kvm: 'Der Kernel bietet KVM nur in Software.',
    kvm_run_failed: 'Eine Test-VM startete nicht.',
  },
  templates: {
    busybox: 'Eine Shell und kleine Werkzeuge; startet die Programme in /etc/services.d.',
    registrar:
      'Ein SIP-Registrar zum Ausprobieren: UDP-Port 5060, Konten 100 bis 119, Passwörter wie Kx7-100-vQ.',
    debian:
      'Ein kleines Debian in der Version des Hosts, mit systemd; der Download für den ersten Server dauert einige Minuten.',
    asterisk:
      'Asterisk 22 aus Debian 14 (forky): Konten 100 und 101, Echo unter 600, Anrufbeantworter und TLS.',
    kamailio:
      'Kamailio 6.0 mit rtpengine aus Debian 13 (trixie): Konten 100 und 101, Echo unter 600 und TLS.',
  },
  notReady: (name) => `${name} (kein Host ist bereit)`,
  noHostFor: {
    lxc: 'Kein Host kann jetzt einen Container betreiben.',
    qemu: 'Kein Host hat sowohl QEMU als auch einen Pool der Art qcow2, die eine virtuelle Maschine braucht.',
  },
  needsEmulation:
    'Die Hardware-Virtualisierung ist dort nicht aktiv; die VM läuft nur, wenn Sie die Emulation erlauben.',
  hostNotReady: (name) => `${name} (nicht bereit)`,
};
