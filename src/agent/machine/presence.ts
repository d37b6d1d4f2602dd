// Tells whether somebody sits at this machine: a key was pressed, the mouse has moved, or a person has logged in, some minutes ago at most.
// Only the kind of an event is looked at, never its key: Documentation/input/input.rst.
import { closeSync, constants, existsSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';
import type { PeopleFirst } from '../settings/openmosix-config.ts';
import { loggedIn } from './people.ts';

/** struct input_event on 64-bit machines: two numbers for the time, then the type. */
const [eventBytes, typeAt] = [24, 16];
/** EV_KEY and EV_REL. A touchpad sends a key with each touch; sensors and sockets for headphones send other types. */
const fromHands: readonly number[] = [1, 2];
/** Events that are read at a time: more than the kernel keeps for a keyboard. */
const eventsMax = 1024;

export interface PresenceOptions {
  /** Returns the milliseconds of a clock that does not step. */
  readonly now: () => number;
  /** Returns the local time. Default: that of the system. */
  readonly date?: () => Date;
  /** Default: /dev/input. */
  readonly devices?: string;
  /** Returns the users who are logged in. */
  readonly people?: () => readonly number[];
}

export interface Presence {
  /** Looks at keyboards, mice and logins, and returns true if guests have to give way now. To be called about once a second. */
  look(): boolean;
  close(): void;
}

export function watchPresence(rule: PeopleFirst, { now, date = () => new Date(), devices = '/dev/input', people = loggedIn }: PresenceOptions): Presence {
  const open = new Map<string, number>();
  const events = Buffer.alloc(eventBytes * eventsMax);
  let before = people();
  let lastAt = Number.NEGATIVE_INFINITY;

  function wasUsed(name: string): boolean {
    try {
      const fd = open.get(name) ?? openSync(join(devices, name), constants.O_RDONLY | constants.O_NONBLOCK);
      open.set(name, fd);
      const length = readSync(fd, events);
      const types = Array.from({ length: Math.floor(length / eventBytes) }, (_, index) => events.readUInt16LE(index * eventBytes + typeAt));
      events.fill(0, 0, length);
      return types.some((type) => fromHands.includes(type));
    } catch (error) {
      if (['ENODEV', 'ENOENT', 'ENXIO'].includes(systemCode(error) ?? '')) forget(name);
      else if (systemCode(error) !== 'EAGAIN') throw error;
      return false;
    }
  }

  function forget(name: string): void {
    const fd = open.get(name);
    if (fd !== undefined) closeSync(fd);
    open.delete(name);
  }

  return {
    look() {
      const names = existsSync(devices) ? readdirSync(devices).filter((name) => name.startsWith('event')) : [];
      const isUsed = [...new Set([...names, ...open.keys()])].map(wasUsed).includes(true);
      const users = people();
      if (isUsed || users.some((uid) => !before.includes(uid))) lastAt = now();
      before = users;
      return now() - lastAt < rule.awayAfter && isWithin(rule.hours, date());
    },
    close() {
      for (const name of [...open.keys()]) forget(name);
    },
  };
}

/** Hours whose end lies before their beginning go over midnight. */
function isWithin(hours: PeopleFirst['hours'], date: Date): boolean {
  if (hours === undefined) return true;
  const minute = date.getHours() * 60 + date.getMinutes();
  return hours.from <= hours.to ? minute >= hours.from && minute < hours.to : minute >= hours.from || minute < hours.to;
}
