// Formats the commands for `farm --help`: in groups, first steps first, a line each.
import { Help, type HelpConfiguration } from 'commander';

const summaries: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'FIRST STEPS': {
    demo: 'boot a demo cluster of virtual machines',
    init: 'create a farm directory with its farm.yaml',
    image: 'build, import and select node images',
    'add-node': 'add nodes by MAC address',
    serve: 'serve DHCP, BOOTP, TFTP, HTTP and NFS',
    status: 'show the boot stage, address and load of nodes',
    doctor: 'check the server and the nodes for problems',
  },
  'NODES AND USERS': {
    node: 'list, change, import and remove nodes',
    user: 'manage users, passwords and classes',
    page: 'open the web UI and manage its tokens',
    power: 'power nodes on or off, or restart them',
    boot: 'show or set what nodes boot next',
    media: 'create a USB, CD or floppy image to boot from',
    ssh: 'run a command on nodes in parallel',
    cp: 'copy files to or from nodes',
  },
  'FILES OF NODES': {
    overlay: 'manage files and templates layered over the image',
    private: 'manage the files that nodes have written',
    explain: 'show which file a node gets for a path, and why',
    render: 'render overlays as tagged files for ClusterNFS',
  },
  JOBS: {
    top: 'monitor node load',
    job: 'list, migrate, checkpoint and submit jobs',
    ctl: 'run mosctl on nodes',
    batch: 'manage the Slurm queue',
    map: 'print openmosix.map',
  },
  SERVER: {
    unit: 'print or install the systemd service',
    log: 'show the server log',
    dhcp: 'inspect the DHCP service',
    leases: 'list dynamic DHCP leases',
    backup: 'create an encrypted, incremental backup',
    verify: 'read all backup data and report damage',
    restore: 'restore a path, a node or the farm from a backup',
    standby: 'keep a second server ready to take over',
    'replace-keys': 'replace the cluster key and the ssh host keys',
    nginx: 'generate a configuration for nginx',
  },
  OTHER: {
    lab: 'run the farm on diskless QEMU machines',
    completion: 'print a shell completion script',
    man: 'generate man pages',
    help: 'show the arguments and options of a command',
  },
};

const nameWidth = 14;

/** Headings stand in the summaries' column, so scripts find only commands in the first. */
function commandList(): string[] {
  return Object.entries(summaries).flatMap(([heading, commands]) => [
    `  ${''.padEnd(nameWidth)}${heading}`,
    ...Object.entries(commands).map(([name, summary]) => `  ${name.padEnd(nameWidth)}${summary}`),
    '',
  ]);
}

export const groupedHelp: HelpConfiguration = {
  subcommandTerm: (command) => command.name(),
  formatItemList: (heading, items, helper) =>
    heading === 'Commands:' ? [heading, ...commandList()] : Help.prototype.formatItemList(heading, items, helper),
};
