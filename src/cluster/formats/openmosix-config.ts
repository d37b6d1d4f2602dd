// Value formats of openmosix.config, which the server validates and the agent parses.

/** Form of PEOPLEFIRST's hours: 07:30-16:00. */
export const hoursPattern: RegExp = /^([01]\d|2[0-3]):([0-5]\d)-([01]\d|2[0-3]):([0-5]\d)$/;
export const maxAwayMinutes = 1440;
