// Lets teachers log in to the web UI, and decides what they see of the room.
import type { UserAccount } from '../../../config/users/accounts.ts';
import type { PageRole } from '../../../web/roles.ts';
import type { RoomMaps, Use } from '../../../web/schemas.ts';
import { attendedClasses } from '../classes.ts';
import { isTeacher, teaches } from '../teaching.ts';

export const teacherRole: PageRole = {
  name: 'teacher',
  holders: 'teachers of a class',
  isHeldBy: isTeacher,
  roomOf: teacherRoom,
};

/** Reduces the administrators' view to the floor plan, with the teacher herself and her pupils. */
function teacherRoom(
  { machines, places, uses, files }: RoomMaps,
  teacher: UserAccount,
  users: readonly UserAccount[],
): RoomMaps {
  const pupils = users.filter(({ school }) => attendedClasses(school).some((name) => teaches(teacher, name)));
  const known = new Set([teacher, ...pupils].map(({ name }) => name));
  const reduced = (use: Use): Use => {
    const accounts = use.accounts.filter(({ login }) => known.has(login));
    const people = accounts.map(({ login }) => login);
    return { image: '', people, accounts, others: use.accounts.length - accounts.length };
  };
  return {
    machines,
    places,
    files,
    strayPlaces: new Map(),
    uses: new Map([...uses].map(([name, use]) => [name, reduced(use)])),
    strangers: new Map(),
    troubles: new Map(),
    activities: new Map(),
    results: new Map(),
    jobs: new Map(),
  };
}
