// Vitest reporter that appends each failure to $FARM_TEST_FAILURES. scripts/test.mjs prints the file last, so that the
// end of a long log says what failed. If $CI is set, a skipped test fails the run. Otherwise $FARM_TEST_SKIPS names it.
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
    }
    // A failed hook skips its tests too, and has been reported.
    const skipped = modules.filter((module) => module.ok()).flatMap(skippedIn);
    if (process.env['CI'] === undefined) reportSkipped(skipped);
    else failSkipped(skipped);
    report('unhandled error', unhandled);
  }
}

/** @param {import('vitest/node').TestModule} module */
function skippedIn(module) {
  return [...module.children.allTests('skipped')].filter((test) => module.project.name === 'long' || !isTodo(test));
}

/** Returns what test/support/needs.ts has found missing. @param {import('vitest/node').TestCase} test */
function lackOf(test) {
  return /** @type {{ lacks?: string }} */ (test.meta()).lacks ?? 'what the condition in the file asks for';
}

/** Lists the files for each thing that is missing. @param {readonly import('vitest/node').TestCase[]} skipped */
function reportSkipped(skipped) {
  for (const lack of new Set(skipped.map(lackOf))) {
    const files = skipped.filter((test) => lackOf(test) === lack).map(({ module }) => module.relativeModuleId);
    const head = `  ${files.length} ${files.length === 1 ? 'test needs' : 'tests need'} ${lack}:\n`;
    const lines = [...new Set(files)].sort().map((file) => `    ${file}\n`);
    appendFileSync(process.env['FARM_TEST_SKIPS'] ?? '/dev/null', head + lines.join(''));
  }
}

/** @param {readonly import('vitest/node').TestCase[]} skipped */
function failSkipped(skipped) {
  for (const test of skipped) {
    const where = `${test.module.relativeModuleId} > ${test.fullName}`;
    const message = `The test was skipped, which counts as a failure. Provide ${lackOf(test)}.`;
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
