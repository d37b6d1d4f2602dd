// The arguments that the commands about switches and exams share.
import { Argument, InvalidArgumentError, Option } from 'commander';
import { parseDuration } from '../../../config/quantities.ts';
import { maxMinutes, sitesSchema } from '../schemas.ts';

export function roomArgument(): Argument {
  return new Argument('[room]', 'needed if the farm has several');
}

/** A number alone would be seconds, as elsewhere in farm, but whoever writes `45` here means minutes. */
export function minutesArgument(text: string): number {
  const minutes = (/\d$/.test(text) ? 0 : (parseDuration(text) ?? 0)) / 60;
  if (minutes > 0 && minutes <= maxMinutes) return minutes;
  throw new InvalidArgumentError('expected a time with its unit, such as 45m, and at most 12h');
}

export function sitesOption(): Option {
  return new Option('--sites <sites>', 'leave these sites open, with their subdomains: a.org,b.org').argParser(
    (text) => {
      const sites = sitesSchema.safeParse(text.split(/[\s,]+/).filter(Boolean));
      if (sites.success) return sites.data;
      throw new InvalidArgumentError('expected at most 100 sites such as wikipedia.org, with commas between them');
    },
  );
}
