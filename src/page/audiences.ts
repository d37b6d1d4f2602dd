// The room as each kind of viewer may see it, with the browsers that watch it.
import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import type { PageParts } from './page-parts.ts';
import type { PlanFile } from './plan-file.ts';
import { publicRoom, roomFiller, teacherRoom } from './room.ts';
import type { RoomMaps } from './schemas.ts';
import { teacherNamed } from './teacher-login.ts';
import type { Login } from './tokens.ts';
import { Watchers } from './watchers.ts';

export interface Audience {
  readonly room: () => RoomMaps;
  readonly watchers: Watchers;
}

export class Audiences {
  readonly admins: Audience;
  private readonly everybody: Audience;
  /** By login, since each teacher sees her own pupils. */
  private readonly teachers = new Map<string, Audience>();
  private readonly live: PageParts['live'];
  private readonly log: Log;
  private readonly clock: Clock;

  constructor({ live, status, reportOf }: PageParts, planFile: PlanFile, log: Log, clock: Clock) {
    this.live = live;
    this.log = log;
    this.clock = clock;
    let fill = roomFiller(live.published.farm, reportOf);
    live.onPublish(({ farm }) => {
      fill = roomFiller(farm, reportOf);
    });
    this.everybody = this.audience(() => publicRoom(status(), clock.now()));
    this.admins = this.audience(() => fill(this.everybody.room(), planFile.read()));
  }

  of(login: Login | undefined): Audience {
    if (login === undefined) return this.everybody;
    if (login.teacherStamp === undefined) return this.admins;
    const { user } = login;
    const audience = this.teachers.get(user) ?? this.audience(() => this.roomOfTeacher(user));
    this.teachers.set(user, audience);
    return audience;
  }

  close(): void {
    for (const { watchers } of [this.everybody, this.admins, ...this.teachers.values()]) watchers.close();
  }

  private roomOfTeacher(login: string): RoomMaps {
    const teacher = teacherNamed(this.live.published.farm, login, this.clock.now());
    return teacher === undefined ? this.everybody.room() : teacherRoom(this.admins.room(), teacher);
  }

  private audience(room: () => RoomMaps): Audience {
    return { room, watchers: new Watchers(room, this.log) };
  }
}
