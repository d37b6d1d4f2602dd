// The keys `guest` and `kiosk` of a profile in farm.yaml.
import * as z from 'zod';
import type { ValidationIssue } from '../../base/validation-errors.ts';
import type { Farm, Profile } from '../../config/farm.ts';
import { defineSettings } from '../../config/feature-settings.ts';
import { parseDuration } from '../../config/quantities.ts';

interface Kiosk {
  /** The page's address in its normal form, which has no white space or control character. */
  readonly url: string;
  readonly host: string;
  readonly port: number;
  /** The time without input after which a browser that somebody has used starts again. */
  readonly idleSeconds: number;
}

export interface GuestLogin {
  /** True if a guest is logged in without anybody asking for it. */
  readonly isAutomatic: boolean;
  readonly kiosk?: Kiosk;
}

declare module '../../config/farm.ts' {
  interface Profile {
    /** Present if people without an account may use these nodes. */
    readonly guestLogin?: GuestLogin;
  }
}

const defaultIdleSeconds = 300;
const minIdleSeconds = 10;
const maxIdleSeconds = 86_400;

const urlMessage = 'expected the address of a web page, such as https://example.org/catalog';
const idleMessage = 'expected a time from 10s to 1d, such as 5m';

const urlSchema = z.string({ error: urlMessage }).transform((text, context) => {
  const url = /^https?:\/\/\S+$/i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
  // The host goes into a firewall rule, and guests have no IPv6.
  if (url !== undefined && /^\w[\w.-]*$/.test(url.hostname)) return url;
  context.addIssue({ code: 'custom', message: urlMessage });
  return z.NEVER;
});

const idleSchema = z.union([z.string(), z.number()], { error: idleMessage }).transform((value, context) => {
  const seconds = parseDuration(value);
  if (seconds !== undefined && seconds >= minIdleSeconds && seconds <= maxIdleSeconds) return seconds;
  context.addIssue({ code: 'custom', message: idleMessage });
  return z.NEVER;
});

const kioskObjectSchema = z.strictObject({
  url: urlSchema.nullable(),
  idle: idleSchema.optional().meta({ public: true }),
});

/** `URL`, or `{ url: URL, idle: 5m }`. `false` ends an inherited kiosk. */
const kioskSchema = z
  .preprocess((value) => {
    if (value === false) return { url: null };
    return typeof value === 'object' ? value : { url: value };
  }, kioskObjectSchema)
  .meta({ shortForm: { anyOf: [{ type: 'string' }, { enum: [false] }] } });

const guestSchema = z.union([z.boolean(), z.literal('auto')], { error: 'expected true, false or auto' });

export const settings = defineSettings({
  profileKeys: { guest: guestSchema.optional().meta({ public: true }), kiosk: kioskSchema.optional() },
  maps: { 'profiles.*.kiosk': kioskObjectSchema },
  toProfile({ guest = false, kiosk }) {
    if (kiosk?.url) return { guestLogin: { isAutomatic: true, kiosk: kioskOf(kiosk.url, kiosk.idle) } };
    return guest === false ? {} : { guestLogin: { isAutomatic: guest === 'auto' } };
  },
  check: (_config, farm) => farm.profiles.flatMap((profile) => kioskErrors(farm, profile)),
  templateValues(farm) {
    if (farm.profiles.every(({ guestLogin }) => guestLogin === undefined)) return {};
    const serverPorts = portsOf(farm);
    // Every profile has an entry, because a template's `lookup` refuses a missing one.
    const entries = farm.profiles.map(({ name, guestLogin }) => [
      name,
      guestLogin === undefined ? false : { ...guestLogin, serverPorts },
    ]);
    return { guestLogins: Object.fromEntries(entries) };
  },
});

function kioskOf(url: URL, idleSeconds = defaultIdleSeconds): Kiosk {
  const defaultPort = url.protocol === 'https:' ? 443 : 80;
  return { url: url.href, host: url.hostname, port: url.port === '' ? defaultPort : Number(url.port), idleSeconds };
}

/** Returns the ports on which the server gives a node its files and keys. */
function portsOf({ httpPort, tls }: Farm): readonly number[] {
  return tls === undefined ? [httpPort] : [httpPort, tls.port];
}

function kioskErrors(farm: Farm, { name, guestLogin }: Profile): readonly ValidationIssue[] {
  const kiosk = guestLogin?.kiosk;
  if (kiosk === undefined || !portsOf(farm).includes(kiosk.port)) return [];
  if (!farm.networks.some(({ server }) => server === kiosk.host)) return [];
  const message = `port ${kiosk.port} of ${kiosk.host} is farm's own, which guests must not reach; serve the page on another port`;
  return [{ path: ['profiles', name, 'kiosk'], message }];
}
