// Shows in `farm doctor` what time farm takes it to be, which rooms are open, and the PCs that do not keep their hours.
import { problemFinding } from '../../doctor/nodes/problems.ts';
import type { DoctorCheck } from '../../feature.ts';
import { hoursCheck } from './problems.ts';
import { dayNames, formatWallTime, openingAt, wallTime } from './schedule.ts';
import { scheduleOf, timeZoneOf } from './settings.ts';

export const doctor: DoctorCheck = ({ farm, status: { problems = [] } }) => {
  const profiles = new Map(farm.nodes.flatMap(({ profile }) => (profile.hours ? [[profile.name, profile]] : [])));
  if (profiles.size === 0) return [];
  const now = Date.now();
  const timeZone = timeZoneOf(farm);
  const states = [...profiles].map(([name, profile]) => {
    const schedule = scheduleOf(profile, timeZone);
    return `${name} is ${schedule !== undefined && openingAt(schedule, now) !== undefined ? 'open' : 'closed'}`;
  });
  const time = wallTime(now, timeZone);
  const message = `it is ${dayNames[time.dayOfWeek % 7]} ${formatWallTime(time)} in ${timeZone}: profile ${states.join(', ')}`;
  return [
    { check: hoursCheck, state: 'ok', message },
    ...problems.filter(({ check }) => check === hoursCheck).map(problemFinding),
  ];
};
