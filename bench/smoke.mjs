// The option --smoke of the benchmarks: a run of some seconds that goes through the whole benchmark, and says which
// side did not answer.

export const isSmoke = process.argv.includes('--smoke');

/**
 * Settles as `work` does. Throws after `seconds` if `who` has not answered by then.
 * @template Result
 * @param {number} seconds
 * @param {string} who
 * @param {Promise<Result>} work
 * @returns {Promise<Result>}
 */
export async function within(seconds, who, work) {
  /** @type {NodeJS.Timeout | undefined} */
  let timer;
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${who} has not answered in ${seconds} s`)), seconds * 1000);
  });
  try {
    return /** @type {Result} */ (await Promise.race([work, late]));
  } finally {
    clearTimeout(timer);
  }
}
