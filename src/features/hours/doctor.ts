// Shows in `farm doctor` what time farm takes it to be, how it has understood each room's hours and holidays, and the
// PCs that do not keep their hours.
import type { Finding } from '../../doctor/finding.ts';
import { problemFinding } from '../../doctor/nodes/problems.ts';
import type { DoctorCheck } from '../../feature.ts';
import { CalendarFiles, calendarProblems } from './calendar-files.ts';
import { comingHolidays, listHolidays, nextOpenings } from './outlook.ts';
import { hoursCheck } from './problems.ts';
import { hasHours, roomHours, roomTimes } from './room-times.ts';
import { daysOf, type Hours, maxUsualHolidayDays } from './schedule.ts';
import { SystemZones } from './time-zone.ts';

/** Shows the running server's own times, since only those wake a PC. */
export const doctor: DoctorCheck = async ({ farm, status: { problems = [], hours } }) => {
  if (!hasHours(farm)) return [];
  const now = Date.now();
  const files = new CalendarFiles(async (request) => (await import('./calendar.ts')).readCalendar(request));
  const calendars = await files.at(farm, now);
  const rooms = roomHours(farm, calendars);
  const { day, time, zone, profiles } =
    hours ?? roomTimes(rooms, await new SystemZones().at(farm.hoursTimeZone, now), now);
  const states = profiles.map(({ name, opening }) => `${name} is ${opening === undefined ? 'closed' : 'open'}`);
  const message = `it is ${day} ${time} in ${zone}: profile ${states.join(', ')}`;
  return [
    { check: hoursCheck, state: 'ok', message },
    ...[...rooms].flatMap(([name, room]) => outlookFindings(name, room, Temporal.PlainDateTime.from(time))),
    ...calendarProblems(calendars).map(problemFinding),
    ...problems.filter(({ check }) => check === hoursCheck).map(problemFinding),
  ];
};

export function outlookFindings(profile: string, hours: Hours, now: Temporal.PlainDateTime): readonly Finding[] {
  const openings = nextOpenings(hours, now);
  const holidays = comingHolidays(hours.holidays, now.toPlainDate());
  const long = holidays.filter((holiday) => daysOf(holiday) > maxUsualHolidayDays);
  const ok = (text: string): Finding => ({ check: hoursCheck, state: 'ok', message: `profile ${profile} ${text}` });
  const warn = (text: string): Finding => ({
    ...ok(text),
    state: 'warn',
    hint: 'check the dates of `holidays` (farm docs nodes/power#holidays)',
  });
  return [
    openings.length > 0 ? ok(`opens ${openings.join(', ')}`) : warn('does not open in the next two years'),
    ...(holidays.length > 0 ? [ok(`has the holidays ${listHolidays(holidays)}`)] : []),
    ...(long.length > 0 ? [warn(`is closed for more than half a year: ${listHolidays(long)}`)] : []),
  ];
}
