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

const owners = [
  ['profiles', 'profile'],
  ['rooms', 'room'],
] as const;

/** Shows the running server's own times, since only those wake a PC. */
export const doctor: DoctorCheck = async ({ farm, status: { problems = [], hours } }) => {
  if (!hasHours(farm)) return [];
  const now = Date.now();
  const files = new CalendarFiles(async (request) => (await import('./calendar.ts')).readCalendar(request));
  const calendars = await files.at(farm, now);
  const written = roomHours(farm, calendars);
  const times = hours ?? roomTimes(written, await new SystemZones().at(farm.hoursTimeZone, now), now);
  const { day, time, zone } = times;
  const states = owners.flatMap(([key, word]) => {
    const texts = times[key].map(({ name, opening }) => `${name} is ${opening === undefined ? 'closed' : 'open'}`);
    return texts.length === 0 ? [] : `${word} ${texts.join(', ')}`;
  });
  return [
    { check: hoursCheck, state: 'ok', message: `it is ${day} ${time} in ${zone}: ${states.join('; ')}` },
    ...owners.flatMap(([key, word]) =>
      [...written[key]].flatMap(([name, own]) =>
        outlookFindings(`${word} ${name}`, own, Temporal.PlainDateTime.from(time)),
      ),
    ),
    ...calendarProblems(calendars).map(problemFinding),
    ...problems.filter(({ check }) => check === hoursCheck).map(problemFinding),
  ];
};

/** `owner` is such as `room lab`. */
export function outlookFindings(owner: string, hours: Hours, now: Temporal.PlainDateTime): readonly Finding[] {
  const openings = nextOpenings(hours, now);
  const holidays = comingHolidays(hours.holidays, now.toPlainDate());
  const long = holidays.filter((holiday) => daysOf(holiday) > maxUsualHolidayDays);
  const ok = (text: string): Finding => ({ check: hoursCheck, state: 'ok', message: `${owner} ${text}` });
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
