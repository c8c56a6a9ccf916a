/** What a host can run and what it lacks, in English. */

export const readiness = {
  firstServer: {
    image: (name: string) => `Image ${name}`,
    sizes: 'Sizes of the server',
    serverMemory: 'Its RAM',
    serverCpus: 'Its CPUs',
    serverDisk: 'Its storage',
  },
  lacks: {
    noService: 'Its engine service, which needs root, does not run.',
    serviceSilent: 'Its engine service does not answer.',
    noPool: (kind: string) => `It has no pool of ${kind}.`,
    notInstalled: (program: string) => `${program} is not installed.`,
    zfsOff: 'ZFS does not run.',
    noZfsModule: 'The running kernel has no module for ZFS.',
    poolClosed: (pool: string) => `The pool ${pool} does not open.`,
  },
  runThere: 'Run this in a shell on that host:',
  addPool: 'Add a pool',
  noMachines: (host: string) =>
    `Hardware-assisted virtualization is not active on host ${host}, so virtual machines run there only with slow emulation. Containers are not affected.`,
  virtualization: {
    cpu_flag_missing: 'The processor does not offer it, or it is off in the firmware.',
    kvm_device_missing: 'The kernel has no /dev/kvm.',
    kvm_permission_denied: 'The engine service may not open /dev/kvm.',
    software_kvm: 'The kernel provides KVM in software only.',
    kvm_run_failed: 'A test VM did not start.',
  } as Record<string, string | undefined>,
  /** The keys are the names of templates. The host's own description is English. */
  templates: {} as Record<string, string | undefined>,
  notReady: (name: string) => `${name} (no host is ready)`,
  noHostFor: {
    lxc: 'No host can run a container now.',
    qemu: 'No host has both QEMU and a pool of qcow2, which a virtual machine needs.',
  },
  needsEmulation: 'Hardware virtualization is not active there, so the VM runs only if you allow emulation.',
  hostNotReady: (name: string) => `${name} (not ready)`,
};
