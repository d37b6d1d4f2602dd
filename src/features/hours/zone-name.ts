// Reads the name of a time zone, and refuses those whose time is not the one that people mean by them.
import { didYouMean } from '../../base/validation-errors.ts';
import { Unreadable } from './written.ts';

/**
 * The zones that people mean by an abbreviation. EST, MST and GMT are also names of zones, but of some without daylight
 * saving time.
 */
const abbreviations: Readonly<Record<string, string>> = {
  'GMT WEST': 'Europe/London, Europe/Lisbon or UTC',
  BST: 'Europe/London or Asia/Dhaka',
  'CEST MEZ MESZ': 'Europe/Berlin or Europe/Paris',
  EEST: 'Europe/Athens or Europe/Helsinki',
  IST: 'Asia/Kolkata, Europe/Dublin or Asia/Jerusalem',
  'EST EDT ET': 'America/New_York or America/Panama',
  'CST CDT CT': 'America/Chicago or Asia/Shanghai',
  'MST MDT MT': 'America/Denver or America/Phoenix',
  'PST PDT PT': 'America/Los_Angeles or Asia/Manila',
  'AEST AEDT': 'Australia/Sydney or Australia/Brisbane',
};

/** Returns the name as the system's files spell it. Throws `Unreadable`. */
export function parseZone(name: string): string {
  const [, meant] =
    Object.entries(abbreviations).find(([words]) => words.split(' ').includes(name.toUpperCase())) ?? [];
  if (meant !== undefined)
    throw new Unreadable(
      `${name} does not tell the place and its daylight saving time; write the name of your zone, such as ${meant}`,
    );
  if (/^(?:UTC|GMT)? ?[-+−] ?\d/i.test(name))
    throw new Unreadable(
      `an offset such as ${name} does not follow daylight saving time; write the name of your zone, such as Europe/Berlin`,
    );
  try {
    return new Temporal.ZonedDateTime(0n, name).timeZoneId;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    const zones = Intl.supportedValuesOf('timeZone');
    const city = name.toLowerCase().replace(/.*\//, '').replaceAll(' ', '_');
    const ofCity = zones.find((zone) => zone.toLowerCase().endsWith(`/${city}`));
    const suggestion = didYouMean(ofCity ?? name, zones);
    throw new Unreadable(`expected a time zone such as Europe/Berlin, not ${JSON.stringify(name)}${suggestion}`);
  }
}
