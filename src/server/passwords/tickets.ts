// A ticket shows that a node has just been given a user's password, and lets it set another. It is signed together with
// the password's hash, so any change of the password ends it.
import { hmac, isSameSecret } from '../../base/secrets.ts';

/** Less than src/features/sealed/templates/usr/lib/farm/report-logouts holds a login that waits for a new password. */
export const ticketLifetimeMs = 600_000;

export interface TicketSubject {
  readonly node: string;
  readonly user: string;
  readonly hash: string;
}

export function makeTicket(key: Buffer, subject: TicketSubject, now: number): string {
  return signed(key, subject, Math.round(now + ticketLifetimeMs));
}

export function isValidTicket(key: Buffer, subject: TicketSubject, now: number, ticket: string): boolean {
  const expires = Number.parseInt(ticket, 10);
  return expires > now && isSameSecret(ticket, signed(key, subject, expires));
}

function signed(key: Buffer, { node, user, hash }: TicketSubject, expires: number): string {
  const text = ['password-ticket', node, user, hash, expires].join('\0');
  return `${expires}.${hmac(key, text).toString('hex')}`;
}
