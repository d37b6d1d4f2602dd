// A sealed farm with `sssd`. n1 has this machine's PAM, NSS, su, passwd and sshd with farm's overlay; n2 is only a client.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, vi } from 'vitest';
import { tunnelAddress } from '../../../../src/cluster/tunnel.ts';
import { sssdDirectory } from '../../../../src/features/sssd/settings.ts';
import { hashPassword } from '../../../support/crypt.ts';
import { type Machine, SealedFarm } from './sealed-farm.ts';

const env = { PATH: '/usr/sbin:/usr/bin', SHELL: '/bin/sh', TERM: 'dumb' };

/** The image has Debian's stacks of PAM, whatever this machine has added to its own. */
const imageFiles = {
  'etc/passwd': 'root:x:0:0::/root:/bin/sh\ninstaller:x:1900:1900::/home/installer:/bin/sh\n',
  'etc/group': 'root:x:0:\nsudo:x:27:\nstaff:x:50:\ninstaller:x:1900:\n',
  'etc/skel/.profile': '',
  'etc/pam.d/common-auth':
    'auth [success=1 default=ignore] pam_unix.so\nauth requisite pam_deny.so\nauth required pam_permit.so\n',
  'etc/pam.d/common-account': 'account required pam_unix.so\n',
  'etc/pam.d/common-password': 'password required pam_unix.so\n',
  'etc/pam.d/common-session': 'session required pam_permit.so\nsession required pam_unix.so\n',
};

export const directoryFarmConfig = (users = ''): string => `sealed: true
sssd: true
profiles: { default: { shared: [/home] } }
users: { ann: { uid: 2001, password: "${hashPassword('secret-ann')}" }, ${users} }
nodes:
  n1: { mac: "52:54:00:00:00:01", ip: 10.11.0.11, id: 1 }
  n2: { mac: "52:54:00:00:00:02", ip: 10.11.0.12, id: 2 }
`;

export class DirectoryFarm extends SealedFarm {
  private readonly machines = new Map<string, Machine>();
  private node: ChildProcess | undefined;

  /** Creates the farm. `serveOptions` are those of `farm serve`. */
  async start(sssdConf: string, ...serveOptions: readonly string[]): Promise<void> {
    await this.create(directoryFarmConfig(), imageFiles);
    this.writeSssdFile('sssd.conf', sssdConf);
    await this.serve(...serveOptions);
    for (const id of [1, 2]) {
      const machine = this.plugIn(`52:54:00:00:00:0${id}`, `10.11.0.1${id}`);
      this.machines.set(`n${id}`, machine);
      expect(await machine.boot()).toBe('registered');
    }
    await vi.waitFor(() => statSync(this.path('shared/home/ann')), { timeout: 50_000 });
    const n1 = this.machine('n1');
    await n1.curl(`${tunnelAddress}/boot/n1/overlay.tar`, '--fail', '--output', this.path('n1.tar'));
    const unshare = ['unshare', '--mount', '--pid', '--fork', '--kill-child'];
    const script = [
      join(import.meta.dirname, 'login-node.sh'),
      this.path('n1.tar'),
      tunnelAddress,
      this.path('shared/home'),
    ];
    this.node = spawn('nsenter', [`--net=/run/netns/${n1.space}`, ...unshare, ...script], { env });
    let output = '';
    this.node.stderr?.on('data', (chunk) => {
      output += chunk;
    });
    await vi.waitFor(() => expect(output).toContain('Server listening'), { timeout: 50_000 });
  }

  path(within: string): string {
    return join(this.directory, within);
  }

  writeSssdFile(name: string, text: string): void {
    mkdirSync(sssdDirectory(this.directory), { recursive: true });
    writeFileSync(join(sssdDirectory(this.directory), name), text, { mode: 0o600 });
  }

  machine(name: 'n1' | 'n2'): Machine {
    return this.machines.get(name)!;
  }

  private enter(): readonly string[] {
    const pid = this.node?.pid;
    const init = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    return ['--target', init, '--mount', '--pid', '--net'];
  }

  /** Runs a shell command as root of n1, and returns all its output, whatever its status. */
  async run(line: string): Promise<string> {
    const words = [...this.enter(), 'sh', '-c', `{ ${line}\n} 2>&1; true`];
    return (await promisify(execFile)('nsenter', words, { env })).stdout.trim();
  }

  /** Lets n1 forget the server's earlier answers about names. */
  async forgetNames(): Promise<void> {
    await this.run('rm -f /run/farm-directory-names/*');
  }

  async waitForUser(name: string): Promise<void> {
    const lookUp = () => this.forgetNames().then(() => this.run(`id -un ${name}`));
    await vi.waitFor(
      async () =>
        expect(await lookUp(), JSON.stringify(this.events.filter(({ event }) => event.startsWith('sssd.')))).toBe(name),
      { timeout: 50_000, interval: 500 },
    );
  }

  /** Runs PAM's steps for a service on n1, with an answer for each prompt. */
  pam(service: string, user: string, answers: readonly string[], steps = 'authenticate acct_mgmt'): Promise<string> {
    const lines = answers.map((answer) => `'${answer}'`).join(' ');
    return this.run(`printf '%s\\n' ${lines} | pamtester ${service} '${user}' ${steps} && echo admitted`);
  }

  /** Does what a display manager's PAM does after a login. The pam_exec of Debian 12 passes on no new password. */
  changeExpiredPassword(user: string, password: string): Promise<string> {
    return this.run(`printf %s '${password}' | PAM_USER=${user} /usr/lib/farm/pam-password ticket && echo changed`);
  }

  ssh(user: string, password: string, line: string): Promise<string> {
    const askpass = `printf '#!/bin/sh\\necho ${password}\\n' >/run/askpass; chmod +x /run/askpass`;
    const options = '-F /dev/null -o StrictHostKeyChecking=no -o NumberOfPasswordPrompts=1 -o LogLevel=error';
    return this.run(
      `${askpass}; SSH_ASKPASS=/run/askpass SSH_ASKPASS_REQUIRE=force ssh -n ${options} -l '${user}' 127.0.0.1 '${line}'`,
    );
  }

  /** Ends n1's logins, as if they had been made long ago. */
  async logOut(): Promise<void> {
    const age = "touch -c -d '1 hour ago' /run/farm-logins/*.login";
    await expect.poll(() => this.run(`${age}; /usr/lib/farm/report-logouts once; ls /run/farm-logins`)).toBe('');
  }

  /** Returns true if the server lets a caller on this node read a file in /home. */
  async mayRead(node: 'n1' | 'n2', caller: { uid: number; gid: number }, path: string): Promise<boolean> {
    const client = this.machine(node).nfs().as(caller);
    let { handle } = await client.mount('/home');
    for (const name of path.split('/')) if (handle !== undefined) ({ handle } = await client.lookup(handle, name));
    return handle !== undefined && (await client.read(handle, 0, 1)).status === 0;
  }

  override async remove(): Promise<void> {
    if (this.node?.kill('SIGKILL') === true) await once(this.node, 'exit');
    await super.remove();
  }
}
