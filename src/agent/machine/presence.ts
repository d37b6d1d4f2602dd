// Detects a user at this machine by recent keyboard, mouse or local login activity. Reads only event types, never key
// codes. See Documentation/input/input.rst.
import { closeSync, constants, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode, systemCode } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import type { UserPriorityRule } from '../settings/openmosix-config.ts';
import { seatedUids } from './logged-in-users.ts';

/** struct input_event on 64-bit machines: two numbers for the time, then the type. */
const eventBytes = 24;
const typeOffset = 16;
/** EV_KEY and EV_REL. Touchpads send EV_KEY on touch; sensors and headphone jacks send other types. */
const userEventTypes: readonly number[] = [1, 2];
/** Per read; more than the kernel buffers for a keyboard. */
const maxEvents = 1024;

export interface PresenceOptions {
  /** Monotonic time in milliseconds. */
  readonly now: () => number;
  /** Returns the local time. Defaults to the system clock. */
  readonly date?: () => Date;
  /** Default: /dev/input. */
  readonly devices?: string;
  readonly people?: () => readonly number[];
}

export interface Presence {
  /** Returns true if guests must yield now. Input counts from the call that finds it. */
  poll(): boolean;
  close(): void;
}

export function watchPresence(
  rule: UserPriorityRule,
  { now, date = () => new Date(), devices, people = seatedUids }: PresenceOptions,
): Presence {
  const input = watchInput(devices);
  let before = people();
  let lastAt = Number.NEGATIVE_INFINITY;
  return {
    poll() {
      const isUsed = input.wasUsed();
      const users = people();
      if (isUsed || users.some((uid) => !before.includes(uid))) lastAt = now();
      before = users;
      return now() - lastAt < rule.awayAfter && isWithin(rule.hours, date());
    },
    close: input.close,
  };
}

export interface InputWatcher {
  /** Returns true if a keyboard, mouse or touch screen was used since the last call. */
  wasUsed(): boolean;
  close(): void;
}

export function watchInput(devices = '/dev/input'): InputWatcher {
  const open = new Map<string, number>();
  const events = Buffer.alloc(eventBytes * maxEvents);

  function wasUsed(name: string): boolean {
    try {
      const fd = open.get(name) ?? openSync(join(devices, name), constants.O_RDONLY | constants.O_NONBLOCK);
      open.set(name, fd);
      const length = readSync(fd, events);
      const types = Array.from({ length: Math.floor(length / eventBytes) }, (_, index) =>
        events.readUInt16LE(index * eventBytes + typeOffset),
      );
      events.fill(0, 0, length);
      return types.some((type) => userEventTypes.includes(type));
    } catch (error) {
      if (hasCode(error, ['ENODEV', 'ENOENT', 'ENXIO'])) forget(name);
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
    wasUsed() {
      let isUsed = false;
      const names = new Set(open.keys());
      for (const name of listDirectory(devices)) if (name.startsWith('event')) names.add(name);
      for (const name of names) isUsed = wasUsed(name) || isUsed;
      return isUsed;
    },
    close() {
      for (const name of [...open.keys()]) forget(name);
    },
  };
}

/** A range that ends before it starts spans midnight. */
function isWithin(hours: UserPriorityRule['hours'], date: Date): boolean {
  if (hours === undefined) return true;
  const minute = date.getHours() * 60 + date.getMinutes();
  return hours.from <= hours.to ? minute >= hours.from && minute < hours.to : minute >= hours.from || minute < hours.to;
}
