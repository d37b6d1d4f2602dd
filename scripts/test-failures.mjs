// Vitest reporter that appends each failure to $FARM_TEST_FAILURES. scripts/test.mjs prints the file last, so that the
// end of a long log says what failed. If $CI is set, a skipped test fails the run.
import { appendFileSync } from 'node:fs';

/** Limits of one error's text. */
const maxLines = 16;
const maxColumns = 200;

export default class FailuresReporter {
  /**
   * @param {readonly import('vitest/node').TestModule[]} modules
   * @param {readonly { message: string, stack?: string }[]} unhandled
   */
  onTestRunEnd(modules, unhandled) {
    for (const module of modules) {
      const file = module.relativeModuleId;
      report(file, module.errors());
      for (const suite of module.children.allSuites()) report(`${file} > ${suite.fullName}`, suite.errors());
      for (const test of module.children.allTests('failed')) {
        report(`${file} > ${test.fullName}`, test.result().errors ?? []);
      }
      // A failed hook skips its tests too, and has been reported.
      if (process.env['CI'] !== undefined && module.ok()) failSkipped(module);
    }
    report('unhandled error', unhandled);
  }
}

/** @param {import('vitest/node').TestModule} module */
function failSkipped(module) {
  for (const test of module.children.allTests('skipped')) {
    if (module.project.name !== 'long' && isTodo(test)) continue;
    const where = `${module.relativeModuleId} > ${test.fullName}`;
    const message = 'The test was skipped, which counts as a failure. Provide what its condition asks for.';
    console.error(`${where}: ${message}`);
    report(where, [{ message }]);
    process.exitCode = 1;
  }
}

/**
 * test/support/long-form.ts marks its tests and suites as "todo", as do tests that need another CPU.
 * @param {import('vitest/node').TestCase | import('vitest/node').TestSuite} task
 */
function isTodo({ options, parent }) {
  return options.mode === 'todo' || (parent.type === 'suite' && isTodo(parent));
}

/** @param {string} where @param {readonly { message: string, stack?: string }[]} errors */
function report(where, errors) {
  for (const { message, stack } of errors) {
    const lines = (stack ?? message).split('\n').slice(0, maxLines);
    const text = lines.map((line) => `    ${line.slice(0, maxColumns)}\n`).join('');
    appendFileSync(process.env['FARM_TEST_FAILURES'] ?? '/dev/null', `${where}\n${text}`);
  }
}
