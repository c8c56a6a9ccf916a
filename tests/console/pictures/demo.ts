/** A running `palisade demo`, with a mail server in its office. */

import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { expect } from '../support/test.ts';

const PROGRAM = process.env['PALISADE'] ?? 'palisade';
const PYTHON = new URL('../../../target/tools/aiosmtpd/bin/python', import.meta.url).pathname;
export const MAIL_SERVER = '10.77.0.50';

export class Demo {
  private readonly demo;
  private mail: ChildProcess | undefined;
  private printed = '';

  constructor(console: URL) {
    this.demo = spawn(PROGRAM, ['demo', '--console', console.host, '--outage-after', '1h']);
    for (const output of [this.demo.stdout, this.demo.stderr])
      output.on('data', (text) => (this.printed += text));
  }

  /** It is removed with the demo. */
  get folder(): string {
    return `${tmpdir()}/palisade-demo-${this.demo.pid}`;
  }

  async says(text: string): Promise<void> {
    await expect.poll(() => this.printed).toContain(text);
  }

  pressEnter(): void {
    this.demo.stdin.write('\n');
  }

  /** Runs a command at the first host. */
  run(line: string, input = ''): void {
    const config = `${this.folder}/cluster/host1/palisade.toml`;
    execFileSync('ip', [...this.inside('host1'), PROGRAM, ...line.split(' '), '--config', config], { input });
  }

  receiveMail(): void {
    const server = [PYTHON, '-m', 'aiosmtpd', '-n', '-l', `${MAIL_SERVER}:25`];
    this.mail = spawn('ip', [...this.inside('office'), ...server], { stdio: 'ignore' });
  }

  async stop(): Promise<void> {
    for (const child of [this.mail, this.demo]) if (child?.kill()) await once(child, 'exit');
  }

  private inside(place: string): string[] {
    return ['netns', 'exec', `palisade-demo-${this.demo.pid}-${place}`];
  }
}
