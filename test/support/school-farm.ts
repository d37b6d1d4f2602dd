// A school with real homes and class folders. Commands and the server's folder tasks run in this process, as root.
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { ipv4 } from '../../src/base/addresses.ts';
import { loadFarm } from '../../src/config/config.ts';
import { followEdits } from '../../src/config/edit/history/follow-edits.ts';
import { type Farm, tagClient } from '../../src/config/farm.ts';
import { arrangeFolders } from '../../src/features/school/folders.ts';
import { leaverHomes } from '../../src/features/school/homes.ts';
import { Images } from '../../src/image-store/images.ts';
import { sharedHomes } from '../../src/users/homes.ts';
import { makeHomes } from '../../src/users/make-homes.ts';
import { commandNamed } from './commands.ts';
import { makeImage } from './made-image.ts';
import { type CommandResult, runCommand } from './run-command.ts';

const config = `name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { image: small, shared: [/home] } }
`;

export class SchoolFarm {
  readonly top = mkdtempSync(join(tmpdir(), 'farm-school-'));
  readonly directory = join(this.top, 'farm');
  /** The farm as the server has last read it. */
  farm: Farm;

  private constructor() {
    mkdirSync(this.path('shared/home'), { recursive: true });
    chmodSync(this.path('shared/home'), 0o755);
    writeFileSync(this.path('farm.yaml'), config);
    this.farm = loadFarm(this.directory);
  }

  static async create(): Promise<SchoolFarm> {
    const school = new SchoolFarm();
    await makeImage(school.path('images'), { name: 'small', files: { 'etc/issue': '' } });
    return school;
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  async run(command: string, ...words: readonly string[]): Promise<CommandResult> {
    const result = await runCommand(await commandNamed(command), this.directory, [command, ...words]);
    await this.settle();
    return result;
  }

  /** Each row has id, name, class and perhaps a role. */
  import(rows: readonly string[], ...options: readonly string[]): Promise<CommandResult> {
    const list = join(this.top, 'list.csv');
    writeFileSync(list, ['id,name,class,role', ...rows].join('\n'));
    return this.run('user', 'import', list, '--no-password', ...options);
  }

  /** Does what the server does after a change of farm.yaml. */
  async settle(): Promise<void> {
    const { directory } = this;
    const { farm } = followEdits(loadFarm(directory), true);
    this.farm = farm;
    const image = new Images(directory, []).current('small') ?? expect.fail('the image is missing');
    const homes = sharedHomes(farm).map(({ user: { name, uid, gid }, shared, within, profile }) => {
      const client = tagClient(farm, { name: 'server', address: ipv4('0.0.0.0'), profile, tags: profile.tags });
      return { user: name, uid, gid, shared, within, image, client };
    });
    expect((await makeHomes({ directory, overlay: [], homes })).failed).toEqual([]);
    const gids = farm.groups.map(({ gid }) => gid);
    const { failed } = arrangeFolders({ directory, leavers: leaverHomes(farm), classes: farm.classes, gids });
    // An older farm.yaml can bring back a user whose login has another uid's home by now. That home rightly stays.
    expect(failed.filter(({ error }) => !error.startsWith('the home is not a directory that uid'))).toEqual([]);
  }

  /** Runs a shell command in /home with the ids that nodes give this user, and returns its output. */
  as(login: string, line: string): string {
    const { uid, gid, groups } = this.farm.users.find(({ name }) => name === login) ?? expect.fail(`no user ${login}`);
    const gids = this.farm.groups.flatMap((group) => (groups.includes(group.name) ? [group.gid] : []));
    const ids = [`--reuid=${uid}`, `--regid=${gid}`, `--groups=${[gid, ...gids].join()}`];
    const options = { cwd: this.path('shared/home'), encoding: 'utf8' } as const;
    const { stdout, stderr } = spawnSync('setpriv', [...ids, 'sh', '-c', `umask 022; ${line}`], options);
    expect(stderr).toBe('');
    return stdout;
  }

  /** Returns the lines of all files that the kernel lets this user read. */
  readable(login: string): readonly string[] {
    return this.as(login, 'exec grep -rhs . .').split('\n').slice(0, -1).sort();
  }

  remove(): void {
    rmSync(this.top, { recursive: true });
  }
}
