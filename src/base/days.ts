// Checks a day of the calendar that a user has written.

/** Returns a day such as 2027-05-31, or undefined if the calendar has none with these numbers. */
export function isoDay(year: number, month: number, day: number): string | undefined {
  try {
    return new Temporal.PlainDate(year, month, day).toString();
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}
