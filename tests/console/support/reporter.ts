import { basename } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import type { FullConfig, Reporter, Suite, TestCase, TestError, TestResult } from '@playwright/test/reporter';

/** Characters of an error in the summary; the whole error is printed where it happens. */
const MAX_SHOWN = 700;

/**
 * Prints one line per test, and the totals as the last line. Failures are repeated before the
 * totals, one line each, because CI may show only the end. `tests/it/browser.rs` reads these lines.
 */
export default class Lines implements Reporter {
  private passed = 0;
  private readonly failures: string[] = [];

  onBegin(_config: FullConfig, suite: Suite): void {
    console.log(`console: ${suite.allTests().length} tests`);
  }

  onTestEnd(test: TestCase, result: TestResult): void {
    const isPassed = result.status === 'passed';
    if (isPassed) this.passed += 1;
    else this.failures.push(`${test.title}: ${result.errors.map(brief).join(' | ') || result.status}`);
    console.log(`${isPassed ? 'ok  ' : 'FAIL'} ${test.title} (${(result.duration / 1000).toFixed(1)} s)`);
    for (const error of result.errors) console.log(error.stack ?? error.message ?? error.value);
  }

  onError(error: TestError): void {
    this.failures.push(`outside the tests: ${brief(error)}`);
    console.log(`FAIL outside the tests: ${error.message}`);
  }

  onEnd(): void {
    for (const failure of this.failures) console.log(`failed: ${failure}`);
    console.log(`${this.passed} passed, ${this.failures.length} failed`);
  }

  printsToStdio(): boolean {
    return true;
  }
}

/** An error and its place, in one line. */
function brief({ location, message, value }: TestError): string {
  const place = location === undefined ? '' : `${basename(location.file)}:${location.line}: `;
  return (
    place +
    stripVTControlCharacters(message ?? value ?? '')
      .replaceAll(/\s+/g, ' ')
      .trim()
      .slice(0, MAX_SHOWN)
  );
}
