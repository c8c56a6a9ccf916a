import type { TestCase, TestResult } from '@playwright/test/reporter';
import Lines from '../support/reporter.ts';

/** Adds to a test's line what it has measured. */
export default class Measured extends Lines {
  override onTestEnd(test: TestCase, result: TestResult): void {
    const measured = result.annotations
      .filter(({ type }) => type === 'measured')
      .map(({ description }) => description);
    const title = [test.title, ...measured].join(', ');
    super.onTestEnd(Object.create(test, { title: { value: title } }) as TestCase, result);
  }
}
