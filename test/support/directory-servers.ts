// A real slapd, and a real Samba domain controller, at 127.0.0.1 of a network namespace.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { vi } from 'vitest';
import { run } from '../../src/base/processes.ts';

export const base = 'dc=example,dc=org';

abstract class DirectoryServer {
  /** The server's certificate, which is its own authority. */
  readonly certificate: string;
  protected readonly directory: string;
  private readonly space: string;
  private readonly children: ChildProcess[] = [];

  constructor(space: string, directory: string) {
    this.space = space;
    this.directory = directory;
    mkdirSync(directory);
    const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=dc.example.org -keyout key.pem -out ca.pem'.split(' ');
    const names = ['-addext', 'subjectAltName=IP:127.0.0.1,DNS:dc.example.org'];
    execFileSync('openssl', [...request, ...names], { cwd: directory, stdio: 'pipe' });
    this.certificate = readFileSync(this.path('ca.pem'), 'utf8');
  }

  protected path(name: string): string {
    return join(this.directory, name);
  }

  protected async run(...words: readonly string[]): Promise<string> {
    return (await run('nsenter', [`--net=/run/netns/${this.space}`, ...words])).toString();
  }

  protected spawn(...words: readonly string[]): void {
    this.children.push(spawn('nsenter', [`--net=/run/netns/${this.space}`, ...words], { stdio: 'ignore' }));
  }

  protected async listens(port: number): Promise<void> {
    await vi.waitFor(() => this.run('sh', '-c', `ss -ltn | grep -q ':${port} '`), { timeout: 100_000, interval: 500 });
  }

  signal(name: NodeJS.Signals): void {
    for (const child of this.children) child.kill(name);
  }

  async stop(): Promise<void> {
    for (const child of this.children) if (child.kill('SIGKILL')) await once(child, 'exit');
  }
}

export class Slapd extends DirectoryServer {
  async start(entries: string): Promise<void> {
    const configuration = `${['core', 'cosine', 'nis'].map((name) => `include /etc/ldap/schema/${name}.schema`).join('\n')}
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile ${this.path('ca.pem')}
TLSCertificateKeyFile ${this.path('key.pem')}
database mdb
suffix ${base}
directory ${this.directory}
access to attrs=userPassword by self write by * auth
access to * by * read
`;
    writeFileSync(this.path('slapd.conf'), configuration);
    execFileSync('slapadd', ['-f', this.path('slapd.conf')], { input: entries });
    this.spawn('slapd', '-d', '0', '-f', this.path('slapd.conf'), '-h', 'ldaps://127.0.0.1');
    await this.listens(636);
  }
}

export class Samba extends DirectoryServer {
  /** That of the domain's administrator. */
  static readonly password = 'Apple-tree-6';

  async start(): Promise<void> {
    const options = {
      interfaces: '127.0.0.1',
      'bind interfaces only': 'yes',
      'dns forwarder': '',
      'tls keyfile': this.path('key.pem'),
      'tls certfile': this.path('ca.pem'),
      'tls cafile': this.path('ca.pem'),
      'log file': this.path('log'),
    };
    await this.run(
      ...this.host('dc'),
      ...'samba-tool domain provision --realm=EXAMPLE.ORG --domain=EXAMPLE --server-role=dc'.split(' '),
      ...['--host-name=dc', '--host-ip=127.0.0.1', `--adminpass=${Samba.password}`, `--targetdir=${this.directory}`],
      ...Object.entries(options).map(([name, value]) => `--option=${name}=${value}`),
    );
    const namespace = ['unshare', '--pid', '--fork', '--kill-child'];
    this.spawn(
      ...namespace,
      ...this.host('dc'),
      'samba',
      '--foreground',
      '--model=single',
      '-s',
      this.path('etc/smb.conf'),
    );
    for (const port of [53, 88, 445, 636]) await this.listens(port);
  }

  tool(...args: readonly string[]): Promise<string> {
    return this.run('samba-tool', ...args, '-s', this.path('etc/smb.conf'));
  }

  /** Runs a command on the host `server`, which may join the domain. */
  onMember(...words: readonly string[]): Promise<string> {
    return this.run(...this.host('server'), ...words);
  }

  startOnMember(...words: readonly string[]): void {
    this.spawn(...this.host('server'), ...words);
  }

  /** Returns the words that run a command with this host name, the domain's DNS, and an /etc of its own. */
  private host(name: string): readonly string[] {
    const script = /* sh */ `
      mkdir -p "$1/upper" "$1/work" "$1/run"
      mount -t overlay -o "lowerdir=/etc,upperdir=$1/upper,workdir=$1/work,index=off" overlay /etc
      mkdir -p /run/samba
      mount --bind "$1/run" /run/samba
      hostname "$2.example.org"
      rm -f /etc/resolv.conf /etc/hosts
      echo 'nameserver 127.0.0.1' >/etc/resolv.conf
      echo "127.0.0.1 dc.example.org localhost" >/etc/hosts
      shift 2
      exec "$@"
    `;
    return ['unshare', '--mount', '--uts', 'sh', '-ec', script, 'sh', this.path(`host-${name}`), name];
  }
}
