// For `node --import`: this process's wall clock is ahead by as many ms as the file CLOCK_SHIFT_FILE says.

import { existsSync, readFileSync } from 'node:fs';

const file = process.env.CLOCK_SHIFT_FILE;
const read = () => (existsSync(file) ? Number(readFileSync(file, 'utf8')) : 0);
let offset = read();
setInterval(() => (offset = read()), 100).unref();
const RealDate = Date;
const now = () => RealDate.now() + offset;

globalThis.Date = class extends RealDate {
  constructor(...given) {
    super(...(given.length === 0 ? [now()] : given));
  }
  static now() {
    return now();
  }
};
