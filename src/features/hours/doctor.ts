// Shows in `farm doctor` what time farm takes it to be, which rooms are open, and the PCs that do not keep their hours.
import { problemFinding } from '../../doctor/nodes/problems.ts';
import type { DoctorCheck } from '../../feature.ts';
import { hoursCheck } from './problems.ts';
import { hasHours, roomTimes } from './room-times.ts';
import { SystemZones } from './time-zone.ts';

/** Shows the running server's own times, since only those wake a PC. */
export const doctor: DoctorCheck = async ({ farm, status: { problems = [], hours } }) => {
  if (!hasHours(farm)) return [];
  const now = Date.now();
  const { day, time, zone, profiles } =
    hours ?? roomTimes(farm, await new SystemZones().at(farm.hoursTimeZone, now), now);
  const states = profiles.map(({ name, opening }) => `${name} is ${opening === undefined ? 'closed' : 'open'}`);
  const message = `it is ${day} ${time} in ${zone}: profile ${states.join(', ')}`;
  return [
    { check: hoursCheck, state: 'ok', message },
    ...problems.filter(({ check }) => check === hoursCheck).map(problemFinding),
  ];
};
