// Authenticates to Redfish with HTTP Basic, or with a session if Basic is disabled (DSP0266 13.3). Basic comes first,
// because BMCs allow few sessions.
import * as z from 'zod';
import { FarmError } from '../base/errors.ts';
import type { Controller } from './controller.ts';
import {
  errorMessageSuffix,
  parseResource,
  type RedfishRequest,
  type RedfishResponse,
  type RedfishTransport,
  referenceSchema,
  requireSuccess,
} from './redfish-response.ts';

const rootSchema = z.object({ Links: z.object({ Sessions: referenceSchema.optional() }).optional() });

export class RedfishLogin {
  private readonly transport: RedfishTransport;
  private readonly controller: Controller;
  private session: { readonly token: string; readonly link: string } | undefined;

  constructor(transport: RedfishTransport, controller: Controller) {
    this.transport = transport;
    this.controller = controller;
  }

  /** Sends an authenticated request, opening at most one session if required or expired. Throws `power.refused`. */
  async send(request: RedfishRequest): Promise<RedfishResponse> {
    let response = await this.transport(this.withCredentials(request));
    // If Basic is offered, the password was wrong; retrying would count towards lockout.
    const isWrongPassword = this.session === undefined && /\bbasic\b/i.test(response.headers['www-authenticate'] ?? '');
    if (response.status === 401 && !isWrongPassword) {
      await this.openSession();
      if (this.session !== undefined) response = await this.transport(this.withCredentials(request));
    }
    this.requireAccess(response);
    return response;
  }

  /** Closes any session: controllers allow only a few. */
  async logOut(): Promise<void> {
    if (this.session === undefined) return;
    const response = await this.transport(this.withCredentials({ method: 'DELETE', link: this.session.link }));
    const hasExpired = response.status === 401 || response.status === 404;
    if (!hasExpired) requireSuccess(response);
  }

  private withCredentials(request: RedfishRequest): RedfishRequest {
    const { user, password } = this.controller;
    const proof =
      this.session === undefined
        ? { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` }
        : { 'x-auth-token': this.session.token };
    return { ...request, headers: { ...request.headers, ...proof } };
  }

  /** Opens a session, if the service has sessions. */
  private async openSession(): Promise<void> {
    const { address, user, password } = this.controller;
    this.session = undefined;
    const root = await this.transport({ method: 'GET', link: '/redfish/v1/' });
    this.requireAccess(root);
    const sessions = parseResource(root, rootSchema).Links?.Sessions;
    if (sessions === undefined) return;
    const response = await this.transport({
      method: 'POST',
      link: sessions['@odata.id'],
      body: { UserName: user, Password: password },
    });
    this.requireAccess(response);
    requireSuccess(response);
    const { 'x-auth-token': token, location } = response.headers;
    if (typeof token !== 'string')
      throw new FarmError('power.redfish', `${address} opens a session without an X-Auth-Token`, 'update its firmware');
    this.session = { token, link: location ?? parseResource(response, referenceSchema)['@odata.id'] };
  }

  private requireAccess({ status, text }: RedfishResponse): void {
    if (status !== 401 && status !== 403) return;
    const { address, user } = this.controller;
    const hint =
      status === 401
        ? 'check that `user` in farm.yaml and the password file match a user of the controller'
        : 'give that user the role Operator in the controller';
    throw new FarmError('power.refused', `${address} refuses user ${user}${errorMessageSuffix(text)}`, hint);
  }
}
