// Asks the server's SSSD. Each question has a connection of its own, so that a slow answer delays no other.
import { statSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import type { Group } from '../../../config/users/accounts.ts';
import {
  commands,
  decodeGids,
  decodeGroup,
  decodePam,
  decodeUser,
  encodePam,
  headerBytes,
  type PamReply,
  type PamRequest,
  type PasswdEntry,
  packet,
  type Responder,
  terminated,
  versions,
  wordAt,
  words,
} from './protocol.ts';

export const runHint =
  'run farm doctor; if farm is a service, run farm unit --install, and see: farm log --unit farm-sssd';

/** The questions of one request. All methods throw `FarmError` `sssd.unavailable`, at the latest when `signal` aborts. */
export class SssdClient {
  private readonly sockets: string;
  private readonly signal: AbortSignal;

  constructor(sockets: string, signal: AbortSignal) {
    this.sockets = sockets;
    this.signal = signal;
  }

  user(key: string | number): Promise<PasswdEntry | undefined> {
    return typeof key === 'string'
      ? this.ask('nss', commands.userByName, terminated(key), decodeUser)
      : this.ask('nss', commands.userById, words(key), decodeUser);
  }

  group(key: string | number): Promise<Group | undefined> {
    return typeof key === 'string'
      ? this.ask('nss', commands.groupByName, terminated(key), decodeGroup)
      : this.ask('nss', commands.groupById, words(key), decodeGroup);
  }

  gidsOf(user: string): Promise<readonly number[]> {
    return this.ask('nss', commands.groupsOfUser, terminated(user), decodeGids);
  }

  pam(step: 'authenticate' | 'checkAccount' | 'changePassword', request: PamRequest): Promise<PamReply> {
    return this.ask('pam', commands[step], encodePam(request, process.pid), decodePam);
  }

  /** Returns a number that changes when SSSD starts again, with an empty cache. */
  startTime(): number | undefined {
    return statSync(join(this.sockets, 'pam'), { throwIfNoEntry: false })?.ctimeMs;
  }

  /** Resolves if the responder runs, and speaks farm's version of the protocol. */
  async greet(responder: Responder): Promise<void> {
    await this.ask(responder, commands.getVersion, words(versions[responder]), () => undefined);
  }

  private async ask<Value>(
    responder: Responder,
    command: number,
    body: Buffer,
    decode: (reply: Buffer) => Value,
  ): Promise<Value> {
    const socket = connect({ path: join(this.sockets, responder), signal: this.signal });
    const chunks: AsyncIterator<Buffer> = socket[Symbol.asyncIterator]();
    const exchange = async (request: Buffer): Promise<Buffer> => {
      socket.write(request);
      let reply = Buffer.alloc(0);
      while (reply.length < headerBytes || reply.length < wordAt(reply, 0)) {
        const { done, value } = await chunks.next();
        if (done === true) throw new Error('it has closed the connection');
        reply = Buffer.concat([reply, value]);
      }
      if (wordAt(reply, 8) !== 0) throw new Error(`it has answered with error ${wordAt(reply, 8)}`);
      return reply.subarray(headerBytes);
    };
    try {
      const version = wordAt(await exchange(packet(commands.getVersion, words(versions[responder]))), 0);
      if (version !== versions[responder]) throw new Error(`it speaks version ${version} of its protocol`);
      return decode(await exchange(packet(command, body)));
    } catch (error) {
      if (this.signal.aborted) throw unreachable('it takes too long');
      throw new FarmError('sssd.unavailable', `farm's SSSD does not answer: ${errorMessage(error)}`, runHint, error);
    } finally {
      socket.destroy();
    }
  }
}

export function unreachable(reason: string): FarmError {
  return new FarmError(
    'sssd.unavailable',
    `SSSD gets no answer from the directory: ${reason}`,
    'check that the server reaches the directory, and the address, certificate and password in sssd.conf',
  );
}
