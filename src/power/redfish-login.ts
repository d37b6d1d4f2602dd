// Logs in to a Redfish service: by HTTP Basic authentication, or by a session where that is switched off (DSP0266 13.3).
import * as z from 'zod';
import { FarmError } from '../base/errors.ts';
import type { Controller } from './controller.ts';
import { messageIn, type RedfishAnswer, type RedfishDoor, type RedfishRequest, referenceSchema, requireSuccess, resourceIn } from './redfish-answer.ts';

const rootSchema = z.object({ Links: z.object({ Sessions: referenceSchema.optional() }).optional() });

export class RedfishLogin {
  private readonly door: RedfishDoor;
  private readonly controller: Controller;
  private session: { readonly token: string; readonly link: string } | undefined;

  constructor(door: RedfishDoor, controller: Controller) {
    this.door = door;
    this.controller = controller;
  }

  /** Sends a request as the user. Opens a session at most once for it: if the service needs one, or if the last one has expired. Throws `power.refused`. */
  async send(request: RedfishRequest): Promise<RedfishAnswer> {
    let answer = await this.door(this.signed(request));
    // A service that offers Basic has refused the password itself, and another try would count towards locking the account.
    const isWrongPassword = this.session === undefined && /\bbasic\b/i.test(answer.headers['www-authenticate'] ?? '');
    if (answer.status === 401 && !isWrongPassword) {
      await this.openSession();
      if (this.session !== undefined) answer = await this.door(this.signed(request));
    }
    this.requireAccess(answer);
    return answer;
  }

  /** Ends the session, if there is one: controllers have room for only a few. */
  async logOut(): Promise<void> {
    if (this.session === undefined) return;
    const answer = await this.door(this.signed({ method: 'DELETE', link: this.session.link }));
    const hasExpired = answer.status === 401 || answer.status === 404;
    if (!hasExpired) requireSuccess(answer);
  }

  private signed(request: RedfishRequest): RedfishRequest {
    const { user, password } = this.controller;
    const proof =
      this.session === undefined ? { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` } : { 'x-auth-token': this.session.token };
    return { ...request, headers: { ...request.headers, ...proof } };
  }

  /** Opens a session, if the service has sessions. */
  private async openSession(): Promise<void> {
    const { address, user, password } = this.controller;
    this.session = undefined;
    const root = await this.door({ method: 'GET', link: '/redfish/v1/' });
    this.requireAccess(root);
    const sessions = resourceIn(root, rootSchema).Links?.Sessions;
    if (sessions === undefined) return;
    const answer = await this.door({ method: 'POST', link: sessions['@odata.id'], body: { UserName: user, Password: password } });
    this.requireAccess(answer);
    requireSuccess(answer);
    const { 'x-auth-token': token, location } = answer.headers;
    if (typeof token !== 'string') throw new FarmError('power.redfish', `${address} opens a session without an X-Auth-Token`, 'update its firmware');
    this.session = { token, link: location ?? resourceIn(answer, referenceSchema)['@odata.id'] };
  }

  private requireAccess({ status, text }: RedfishAnswer): void {
    if (status !== 401 && status !== 403) return;
    const { address, user } = this.controller;
    const hint = status === 401 ? 'compare `user` and the password file with its own settings' : 'give that user the role Operator in the controller';
    throw new FarmError('power.refused', `${address} refuses user ${user}${messageIn(text)}`, hint);
  }
}
