import { expect, test } from 'vitest';
import { savedName, targetPath } from './paths';

test('a download is named after the last part of its path', () => {
  expect(savedName('/etc/asterisk/pjsip.conf', false)).toBe('pjsip.conf');
  expect(savedName('/etc/asterisk/', true)).toBe('asterisk.tar');
  expect(savedName('/', true)).toBe('root.tar');
});

test('an upload into a folder keeps the name of its file', () => {
  expect(targetPath('/root/', 'hello.wav')).toBe('/root/hello.wav');
  expect(targetPath('/root/greeting.wav', 'hello.wav')).toBe('/root/greeting.wav');
});
