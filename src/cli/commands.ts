// Lists the commands of farm in the order of --help, and loads only the files of those that are asked for.
// Loading all commands takes most of the time that farm needs to start (docs/decisions/startup.md).
import type { Command } from 'commander';

/** Loads the function that makes a command, by the command's name. */
const makers: Readonly<Record<string, () => Promise<() => Command>>> = {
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

export const commandNames: readonly string[] = Object.keys(makers);

/** Loads and makes the commands in `names`, in the order of --help. */
export function commandsFor(names: readonly string[]): Promise<readonly Command[]> {
  const wanted = Object.entries(makers).filter(([name]) => names.includes(name));
  return Promise.all(wanted.map(async ([, maker]) => (await maker())()));
}

/** Returns the commands that have to be loaded for `words`, the arguments of farm; none for `farm --help` and wrong names, which need only outlines. */
export function wantedCommands(words: readonly string[]): readonly string[] {
  const at = commandAt(words);
  const name = words[at] === 'help' ? words[at + 1] : words[at];
  if (name === 'man') return commandNames; // its pages have all words of all commands
  return name !== undefined && commandNames.includes(name) ? [name] : [];
}

/** Returns the index of the command's name, behind the options of farm itself: `-C DIR`, `-CDIR`, `--directory DIR`, `--directory=DIR`. */
function commandAt(words: readonly string[]): number {
  let at = 0;
  while (words[at]?.startsWith('-') === true) at += words[at] === '-C' || words[at] === '--directory' ? 2 : 1;
  return at;
}
