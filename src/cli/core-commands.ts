// The commands of the core, in the order of `farm --help`.
import type { CommandEntry } from '../feature.ts';

export const coreCommands: Readonly<Record<string, CommandEntry>> = {
  demo: {
    group: 'FIRST STEPS',
    summary: 'boot a demo cluster of virtual machines',
    load: async () => (await import('./lab/demo.ts')).demoCommand,
  },
  init: {
    group: 'FIRST STEPS',
    summary: 'create a farm directory with its farm.yaml',
    load: async () => (await import('./server/init.ts')).initCommand,
  },
  image: {
    group: 'FIRST STEPS',
    summary: 'build, import and select node images',
    needs: { parts: ['images'], reading: ['list', 'verify', 'diff'] },
    affectsConflicts: ['build', 'import', 'use', 'rollback', 'copy', 'rename', 'remove', 'shell', 'exec'],
    load: async () => (await import('./images/image.ts')).imageCommand,
  },
  'add-node': {
    group: 'FIRST STEPS',
    summary: 'add nodes by MAC address',
    needs: {},
    load: async () => (await import('./nodes/add-node.ts')).addNodeCommand,
  },
  serve: {
    group: 'FIRST STEPS',
    summary: 'serve DHCP, BOOTP, TFTP, HTTP and NFS',
    load: async () => (await import('./server/serve.ts')).serveCommand,
  },
  status: {
    group: 'FIRST STEPS',
    summary: 'show the boot stage, address and load of nodes',
    load: async () => (await import('./nodes/status.ts')).statusCommand,
  },
  doctor: {
    group: 'FIRST STEPS',
    summary: 'check the server and the nodes for problems',
    load: async () => (await import('./server/doctor.ts')).doctorCommand,
  },
  node: {
    group: 'NODES AND USERS',
    summary: 'list, change, import and remove nodes',
    needs: { reading: ['list', 'show', 'export'] },
    affectsConflicts: ['set', 'import', 'rename', 'remove'],
    load: async () => (await import('./nodes/node.ts')).nodeCommand,
  },
  room: {
    group: 'NODES AND USERS',
    summary: 'list rooms, and act on one',
    load: async () => (await import('./nodes/room.ts')).roomCommand,
  },
  user: {
    group: 'NODES AND USERS',
    summary: 'manage users, passwords and classes',
    // The homes tell which logins and uids are taken.
    needs: { parts: ['shared/home'], withoutParts: ['list', 'passwd'], reading: ['list', 'usage'] },
    load: async () => (await import('./users/user.ts')).userCommand,
  },
  page: {
    group: 'NODES AND USERS',
    summary: 'open the web UI and manage its tokens',
    needs: { reading: ['open'] },
    load: async () => (await import('./server/page.ts')).pageCommand,
  },
  power: {
    group: 'NODES AND USERS',
    summary: 'power nodes on or off, or restart them',
    load: async () => (await import('./nodes/power.ts')).powerCommand,
  },
  console: {
    group: 'NODES AND USERS',
    summary: "attach to a node's serial console",
    load: async () => (await import('./nodes/console.ts')).consoleCommand,
  },
  boot: {
    group: 'NODES AND USERS',
    summary: 'show or set what nodes boot next',
    needs: { onlyReads: ({ args }) => args.length === 0 },
    load: async () => (await import('./nodes/boot.ts')).bootCommand,
  },
  media: {
    group: 'NODES AND USERS',
    summary: 'create a USB, CD or floppy image to boot from',
    load: async () => (await import('./server/media.ts')).mediaCommand,
  },
  ssh: {
    group: 'NODES AND USERS',
    summary: 'run a command on nodes in parallel',
    load: async () => (await import('./nodes/ssh.ts')).sshCommand,
  },
  cp: {
    group: 'NODES AND USERS',
    summary: 'copy files to or from nodes',
    load: async () => (await import('./nodes/cp.ts')).cpCommand,
  },
  overlay: {
    group: 'FILES OF NODES',
    summary: 'manage files and templates layered over the image',
    needs: { parts: ['overlays/root'], writesAnywhere: true, reading: ['list', 'show', 'diff'] },
    affectsConflicts: ['edit', 'take'],
    load: async () => (await import('./files/overlay.ts')).overlayCommand,
  },
  private: {
    group: 'FILES OF NODES',
    summary: 'manage the files that nodes have written',
    needs: { parts: ['state/private'], writesAnywhere: true, reading: ['list', 'diff', 'conflicts'] },
    affectsConflicts: ['revert', 'undo', 'keep', 'wipe'],
    load: async () => (await import('./files/private.ts')).privateCommand,
  },
  explain: {
    group: 'FILES OF NODES',
    summary: 'show which file a node gets for a path, and why',
    load: async () => (await import('./files/explain.ts')).explainCommand,
  },
  render: {
    group: 'FILES OF NODES',
    summary: 'render overlays as tagged files for ClusterNFS',
    needs: { parts: ['overlays/root'], onlyReads: () => true },
    load: async () => (await import('./files/render.ts')).renderCommand,
  },
  top: {
    group: 'JOBS',
    summary: 'monitor node load',
    load: async () => (await import('./nodes/top.ts')).topCommand,
  },
  job: {
    group: 'JOBS',
    summary: 'list, checkpoint, restart and submit jobs',
    load: async () => (await import('./nodes/job.ts')).jobCommand,
  },
  ctl: {
    group: 'JOBS',
    summary: 'run mosctl on nodes',
    load: async () => (await import('./nodes/ctl.ts')).ctlCommand,
  },
  map: {
    group: 'JOBS',
    summary: 'print openmosix.map',
    load: async () => (await import('./server/map.ts')).mapCommand,
  },
  unit: {
    group: 'SERVER',
    summary: 'print or install the systemd service',
    load: async () => (await import('./server/unit.ts')).unitCommand,
  },
  log: {
    group: 'SERVER',
    summary: 'show the server log',
    load: async () => (await import('./server/log.ts')).logCommand,
  },
  report: {
    group: 'SERVER',
    summary: 'write a text file for a bug report',
    load: async () => (await import('./server/report.ts')).reportCommand,
  },
  dhcp: {
    group: 'SERVER',
    summary: 'inspect the DHCP service',
    load: async () => (await import('./server/dhcp.ts')).dhcpCommand,
  },
  leases: {
    group: 'SERVER',
    summary: 'list dynamic DHCP leases',
    load: async () => (await import('./server/leases.ts')).leasesCommand,
  },
  'replace-keys': {
    group: 'SERVER',
    summary: 'replace the cluster key and the ssh host keys',
    needs: {},
    affectsConflicts: ['replace-keys'],
    load: async () => (await import('./server/replace-keys.ts')).replaceKeysCommand,
  },
  'accept-loss': {
    group: 'SERVER',
    summary: 'use a replaced directory that lacks files',
    needs: {},
    load: async () => (await import('./server/accept-loss.ts')).acceptLossCommand,
  },
  nginx: {
    group: 'SERVER',
    summary: 'generate a configuration for nginx',
    load: async () => (await import('./server/nginx.ts')).nginxCommand,
  },
  lab: {
    group: 'OTHER',
    summary: 'run the farm on diskless QEMU machines',
    load: async () => (await import('./lab/lab.ts')).labCommand,
  },
  docs: {
    group: 'OTHER',
    summary: 'print a page of the manual',
    load: async () => (await import('./help/docs.ts')).docsCommand,
  },
  completion: {
    group: 'OTHER',
    summary: 'print a shell completion script',
    load: async () => (await import('./help/completion.ts')).completionCommand,
  },
  man: {
    group: 'OTHER',
    summary: 'generate man pages',
    load: async () => (await import('./help/man.ts')).manCommand,
  },
};
