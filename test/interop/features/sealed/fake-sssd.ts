// Stands for SSSD at its sockets, since installing the real one changes this machine's PAM. test/long/ldap.test.ts has that.
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import {
  commands,
  headerBytes,
  packet,
  pamResults,
  terminated,
  wordAt,
  words,
} from '../../../../src/features/sssd/on-server/protocol.ts';

export interface FakeUser {
  uid: number;
  gid: number;
  gids: readonly number[];
  password: string;
  /** PAM's result for the account. */
  account?: number;
}

export class FakeSssd {
  readonly users = new Map<string, FakeUser>();
  readonly groups = new Map<string, number>();
  /** While this is set, answers wait for it. */
  stall: Promise<void> | undefined;
  /** True if passwords and accounts cannot be checked. */
  isOffline = false;
  connections = 0;
  private readonly sockets: string;
  private servers: readonly Server[] = [];

  constructor(sockets: string) {
    this.sockets = sockets;
  }

  async start(): Promise<void> {
    mkdirSync(this.sockets, { recursive: true });
    this.servers = ['nss', 'pam'].map((name) =>
      createServer((socket) => {
        this.connections++;
        socket.on('error', () => {});
        socket.on('data', async (request: Buffer) => {
          await this.stall;
          const command = wordAt(request, 4);
          socket.write(packet(command, this.answer(command, request.subarray(headerBytes))));
        });
      }).listen(join(this.sockets, name)),
    );
    await Promise.all(this.servers.map((server) => once(server, 'listening')));
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => once(server.close(), 'close')));
    rmSync(this.sockets, { recursive: true, force: true });
  }

  private answer(command: number, body: Buffer): Buffer {
    const name = body.toString('utf8', 0, body.length - 1);
    const entry = (first: number, second: number, ...texts: readonly string[]) =>
      Buffer.concat([words(1, 0, first, second), ...texts.map(terminated)]);
    switch (command) {
      case commands.getVersion:
        return body;
      case commands.userByName:
      case commands.userById: {
        const [login = '', user] =
          [...this.users].find(([each, { uid }]) =>
            command === commands.userByName ? each === name : uid === wordAt(body, 0),
          ) ?? [];
        return user === undefined ? words(0, 0) : entry(user.uid, user.gid, login, '*', 'A "name"', '/', '/bin/sh');
      }
      case commands.groupByName:
      case commands.groupById: {
        const group = [...this.groups].find(([each, gid]) =>
          command === commands.groupByName ? each === name : gid === wordAt(body, 0),
        );
        return group === undefined ? words(0, 0) : entry(group[1], 0, group[0], '*');
      }
      case commands.groupsOfUser: {
        const gids = this.users.get(name)?.gids ?? [];
        return words(gids.length, 0, ...gids);
      }
      default:
        return words(this.pamResult(command, body), 0);
    }
  }

  private pamResult(command: number, body: Buffer): number {
    const items = new Map<number, Buffer>();
    for (let at = 4; at + 8 <= body.length; at += 8 + wordAt(body, at + 4))
      items.set(wordAt(body, at), body.subarray(at + 8, at + 7 + wordAt(body, at + 4)));
    const user = this.users.get(String(items.get(1)));
    if (user === undefined) return pamResults.unknownUser;
    if (this.isOffline) return 9;
    if (command === commands.checkAccount) return user.account ?? pamResults.success;
    const password = String(items.get(6)?.subarray(4));
    // So does a directory that takes an empty password for an anonymous bind.
    if (password !== '' && password !== user.password) return pamResults.wrongPassword;
    if (command === commands.changePassword)
      Object.assign(user, { password: String(items.get(7)?.subarray(4)), account: undefined });
    return pamResults.success;
  }
}
