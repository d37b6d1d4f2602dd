// The room as each kind of viewer may see it, with the browsers that watch it.

import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import type { FarmStatus } from '../nodes/machines/status.ts';
import type { PageParts } from './page-parts.ts';
import type { PlanFile } from './plan-file.ts';
import { findHolder, type PageRole } from './roles.ts';
import type { DescribeAccount } from './room.ts';
import { roomFiller, statusRoom } from './room.ts';
import type { Problem, RoomMaps } from './schemas.ts';
import type { Login } from './tokens.ts';
import { Watchers } from './watchers.ts';

export interface Audience {
  readonly room: () => RoomMaps;
  readonly watchers: Watchers;
}

interface AudienceParts extends PageParts {
  readonly planFile: PlanFile;
  readonly roles: readonly PageRole[];
  readonly describeAccount: DescribeAccount;
  /** Returns the features' problems, which only administrators see. */
  readonly problems: () => readonly Problem[];
  readonly log: Log;
  readonly clock: Clock;
}

export class Audiences {
  readonly admins: Audience;
  private readonly everybody: Audience;
  /** Each login has its own audience, since a role shows each of its holders something else. */
  private readonly limited = new Map<string, Audience>();
  private readonly live: PageParts['live'];
  private readonly roles: readonly PageRole[];
  private readonly log: Log;
  private readonly clock: Clock;

  constructor(parts: AudienceParts) {
    const { live, status, activities, planFile, roles, problems, log, clock } = parts;
    this.live = live;
    this.roles = roles;
    this.log = log;
    this.clock = clock;
    let fill = roomFiller(live.published.farm, clock.now(), parts);
    live.onPublish(({ farm }) => {
      fill = roomFiller(farm, clock.now(), parts);
    });
    const roomOf = (shown: FarmStatus): RoomMaps =>
      statusRoom(shown, activities(shown), (name) => live.published.byName.get(name)?.room.name, clock.now());
    this.everybody = this.audience(() => roomOf(status()));
    this.admins = this.audience(() => {
      const plan = planFile.read();
      return fill(roomOf(status('administrator')), { ...plan, troubles: [...plan.troubles, ...problems()] });
    });
  }

  of(login: Login | undefined): Audience {
    if (login === undefined) return this.everybody;
    if (login.limit === undefined) return this.admins;
    const { user } = login;
    const audience = this.limited.get(user) ?? this.audience(() => this.limitedRoom(user));
    this.limited.set(user, audience);
    return audience;
  }

  close(): void {
    for (const { watchers } of [this.everybody, this.admins, ...this.limited.values()]) watchers.close();
  }

  private limitedRoom(login: string): RoomMaps {
    const { farm } = this.live.published;
    const holder = findHolder(this.roles, farm, login, this.clock.now());
    return holder === undefined
      ? this.everybody.room()
      : holder.role.roomOf(this.admins.room(), holder.account, farm.users);
  }

  private audience(room: () => RoomMaps): Audience {
    return { room, watchers: new Watchers(room, this.log) };
  }
}
