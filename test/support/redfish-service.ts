// A small Redfish service with a few systems that can be switched on and off: DMTF DSP0266 1.20, DSP0268
// ComputerSystem.
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { serverCertificate, serverKey } from '../boot/http/certificates.ts';

interface Reply {
  readonly status: number;
  readonly body?: object | string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** PowerState after each ResetType. */
const after: Readonly<Record<string, string>> = { ForceOff: 'Off', GracefulShutdown: 'Off' };
const sessionsPath = '/redfish/v1/SessionService/Sessions';

function refusal(status: number, message: string): Reply {
  return {
    status,
    body: {
      error: {
        code: 'Base.1.0.GeneralError',
        message: 'See ExtendedInfo.',
        '@Message.ExtendedInfo': [{ Message: message }],
      },
    },
  };
}

/** Accepts user `admin` with password `geheim`, and lists two systems per page. */
export class RedfishService {
  /** Power state of each system, by its Id: `On`, `Off`. */
  readonly states = new Map([['1', 'Off']]);
  /** ResetType of each Reset, in order. */
  readonly resets: string[] = [];
  /** Response overrides, by path. */
  readonly odd = new Map<string, Reply>();
  /** Number of requests that each open session has left, by its token. */
  readonly sessions = new Map<string, number>();
  logins = 0;
  wrongPasswords = 0;
  allowed: readonly string[] = ['On', 'ForceOff', 'GracefulShutdown', 'ForceRestart'];
  hasActionInfo = false;
  /** Number of requests after which a session expires. If set, Basic authentication is refused. */
  sessionLife: number | undefined;
  /** The successive ETags that the system reports, and the one that Reset requires. */
  etag: { readonly place: 'header' | 'body'; readonly shown: string[]; readonly needed: string } | undefined;

  private readonly server = createServer({ key: serverKey, cert: serverCertificate }, async (request, response) => {
    const sent = JSON.parse((await text(request)) || '{}');
    const { status, body, headers } = this.odd.get(request.url ?? '') ?? this.answer(request, sent);
    response.writeHead(status, { 'content-type': 'application/json', 'odata-version': '4.0', ...headers });
    response.end(typeof body === 'object' ? JSON.stringify(body) : body);
  });

  get address(): string {
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  /** Gives the service another certificate for the same key. */
  present(cert: string): void {
    this.server.setSecureContext({ key: serverKey, cert });
  }

  async listen(): Promise<this> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening');
    return this;
  }

  async close(): Promise<void> {
    this.server.closeAllConnections();
    await once(this.server.close(), 'close');
  }

  private answer(request: IncomingMessage, sent: Readonly<Record<string, string>>): Reply {
    const url = new URL(request.url ?? '', `https://${this.address}`);
    const path = url.pathname.replace(/\/$/, '');
    if (path === '/redfish/v1') return { status: 200, body: { Links: { Sessions: { '@odata.id': sessionsPath } } } };
    if (path === sessionsPath) return this.login(`${sent['UserName']}:${sent['Password']}`);
    if (!this.admits(request)) {
      return {
        ...refusal(401, 'Not authorised.'),
        headers: this.sessionLife === undefined ? { 'www-authenticate': 'Basic realm="bmc"' } : {},
      };
    }
    if (request.method === 'DELETE')
      return { status: this.sessions.delete(path.slice(sessionsPath.length + 1)) ? 204 : 404 };
    if (path === '/redfish/v1/Systems') return this.page(Number(url.searchParams.get('$skip')));
    const [id = '', part] = path.split('/').slice(4);
    if (!this.states.has(id)) return refusal(404, 'The resource was not found.');
    if (part === undefined) return this.system(id, path);
    if (part === 'ResetActionInfo')
      return {
        status: 200,
        body: { Parameters: [{ Name: 'Delay' }, { Name: 'ResetType', AllowableValues: this.allowed }] },
      };
    return this.reset(id, sent['ResetType'] ?? '', request.headers['if-match']);
  }

  private knows(credentials: string): boolean {
    if (credentials !== 'admin:geheim') this.wrongPasswords++;
    return credentials === 'admin:geheim';
  }

  private login(credentials: string): Reply {
    if (!this.knows(credentials)) return refusal(401, 'Not authorised.');
    const token = `t${++this.logins}`;
    if (this.sessionLife) this.sessions.set(token, this.sessionLife);
    return {
      status: 201,
      headers: { 'x-auth-token': token, location: `https://${this.address}${sessionsPath}/${token}` },
    };
  }

  private admits({ headers }: IncomingMessage): boolean {
    if (this.sessionLife === undefined) return this.knows(atob(headers.authorization?.slice('Basic '.length) ?? ''));
    const token = String(headers['x-auth-token']);
    const left = this.sessions.get(token) ?? 0;
    if (left > 1) this.sessions.set(token, left - 1);
    else this.sessions.delete(token);
    return left > 0;
  }

  private page(skip: number): Reply {
    const all = [...this.states.keys()].map((id) => ({ '@odata.id': `/redfish/v1/Systems/${id}` }));
    const next = skip + 2 < all.length ? `/redfish/v1/Systems?$skip=${skip + 2}` : undefined;
    return {
      status: 200,
      body: { 'Members@odata.count': all.length, Members: all.slice(skip, skip + 2), 'Members@odata.nextLink': next },
    };
  }

  private system(id: string, path: string): Reply {
    const values = this.hasActionInfo
      ? { '@Redfish.ActionInfo': `${path}/ResetActionInfo` }
      : { 'ResetType@Redfish.AllowableValues': this.allowed };
    const body = {
      Id: id,
      PowerState: this.states.get(id),
      Actions: { '#ComputerSystem.Reset': { target: `${path}/Actions/ComputerSystem.Reset`, ...values } },
    };
    if (this.etag === undefined) return { status: 200, body };
    const { place, shown } = this.etag;
    const etag = (shown.length > 1 ? shown.shift() : shown[0]) ?? '';
    return place === 'header'
      ? { status: 200, body, headers: { etag } }
      : { status: 200, body: { ...body, '@odata.etag': etag } };
  }

  private reset(id: string, type: string, ifMatch: string | undefined): Reply {
    if (ifMatch !== this.etag?.needed) return refusal(ifMatch === undefined ? 428 : 412, 'The ETag does not match.');
    if (!this.allowed.includes(type)) return refusal(400, `ResetType cannot be ${type}.`);
    this.resets.push(type);
    this.states.set(id, after[type] ?? 'On');
    return { status: 204 };
  }
}
