// Reads a `lease` declaration of ISC's dhcpd.leases(5).
import { clientIdOf, hardwareOf, type Statement, tokensAfter, unescaped } from '../dhcpd-syntax.ts';
import type { LoggedLease } from './leases.ts';

export const dhcpdLeasesSignature = /^[ \t]*(?:lease[ \t]+[\d.]+\s*\{|authoring-byte-order\s)/m;

export function dhcpdLease(statement: Statement, place: string): LoggedLease {
  const { words, inner } = statement;
  const name = tokensAfter(inner, 'client-hostname')?.[0]?.text;
  const state = tokensAfter(inner, 'binding', 'state')?.[0]?.text ?? 'active';
  const time = tokensAfter(inner, 'cltt') ?? tokensAfter(inner, 'starts') ?? [];
  return {
    place,
    rank: secondsOf(time.map(({ text }) => text)),
    mac: hardwareOf(statement),
    address: words[1]?.text,
    name: name ? unescaped(name).toString() : undefined,
    clientId: clientIdOf(tokensAfter(inner, 'uid')?.[0]),
    isActive: state === 'active',
  };
}

/** A time is `epoch 1799550000`, or `0 2027/01/10 03:00:00` in UTC. Without one, a lease counts as the oldest. */
function secondsOf([first, day = '', time]: readonly string[]): number {
  return (first === 'epoch' ? Number(day) : Date.parse(`${day.replaceAll('/', '-')}T${time}Z`) / 1000) || 0;
}
