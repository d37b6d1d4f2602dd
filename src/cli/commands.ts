// Loads farm's commands on demand. Loading all would dominate startup time (docs/decisions/startup.md).
import type { Command } from 'commander';

const commandLoaders: Readonly<Record<string, () => Promise<() => Command>>> = {
  init: async () => (await import('./server/init.ts')).initCommand,
  image: async () => (await import('./images/image.ts')).imageCommand,
  'add-node': async () => (await import('./nodes/add-node.ts')).addNodeCommand,
  node: async () => (await import('./nodes/node.ts')).nodeCommand,
  user: async () => (await import('./users/user.ts')).userCommand,
  serve: async () => (await import('./server/serve.ts')).serveCommand,
  status: async () => (await import('./nodes/status.ts')).statusCommand,
  top: async () => (await import('./nodes/top.ts')).topCommand,
  page: async () => (await import('./server/page.ts')).pageCommand,
  log: async () => (await import('./server/log.ts')).logCommand,
  ctl: async () => (await import('./nodes/ctl.ts')).ctlCommand,
  job: async () => (await import('./nodes/job.ts')).jobCommand,
  batch: async () => (await import('./batch/batch.ts')).batchCommand,
  media: async () => (await import('./server/media.ts')).mediaCommand,
  boot: async () => (await import('./nodes/boot.ts')).bootCommand,
  power: async () => (await import('./nodes/power.ts')).powerCommand,
  ssh: async () => (await import('./nodes/ssh.ts')).sshCommand,
  cp: async () => (await import('./nodes/cp.ts')).cpCommand,
  leases: async () => (await import('./server/leases.ts')).leasesCommand,
  private: async () => (await import('./files/private.ts')).privateCommand,
  map: async () => (await import('./server/map.ts')).mapCommand,
  overlay: async () => (await import('./files/overlay.ts')).overlayCommand,
  render: async () => (await import('./files/render.ts')).renderCommand,
  backup: async () => (await import('./server/backup.ts')).backupCommand,
  restore: async () => (await import('./server/restore.ts')).restoreCommand,
  verify: async () => (await import('./server/verify.ts')).verifyCommand,
  standby: async () => (await import('./server/standby.ts')).standbyCommand,
  'replace-keys': async () => (await import('./server/replace-keys.ts')).replaceKeysCommand,
  dhcp: async () => (await import('./server/dhcp.ts')).dhcpCommand,
  doctor: async () => (await import('./server/doctor.ts')).doctorCommand,
  explain: async () => (await import('./files/explain.ts')).explainCommand,
  nginx: async () => (await import('./server/nginx.ts')).nginxCommand,
  lab: async () => (await import('./lab/lab.ts')).labCommand,
  demo: async () => (await import('./lab/demo.ts')).demoCommand,
  completion: async () => (await import('./help/completion.ts')).completionCommand,
  man: async () => (await import('./help/man.ts')).manCommand,
  unit: async () => (await import('./server/unit.ts')).unitCommand,
};

export const commandNames: readonly string[] = Object.keys(commandLoaders);

/** Loads the named commands. */
export function loadCommands(names: readonly string[]): Promise<readonly Command[]> {
  const wanted = Object.entries(commandLoaders).filter(([name]) => names.includes(name));
  return Promise.all(wanted.map(async ([, load]) => (await load())()));
}

/** Returns the commands to load for a command line. `farm --help` and unknown names need only outlines. */
export function wantedCommands(args: readonly string[]): readonly string[] {
  const at = commandIndex(args);
  const name = args[at] === 'help' ? args[at + 1] : args[at];
  if (name === 'man') return commandNames; // needs the help text of every command
  return name !== undefined && commandNames.includes(name) ? [name] : [];
}

/** Returns the index of the command name, skipping `-C DIR`, `-CDIR`, `--directory DIR` and `--directory=DIR`. */
function commandIndex(args: readonly string[]): number {
  let at = 0;
  while (args[at]?.startsWith('-') === true) at += args[at] === '-C' || args[at] === '--directory' ? 2 : 1;
  return at;
}
