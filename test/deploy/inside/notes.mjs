/** Adds a mark to a file in each of its two volumes, and returns their contents. */
import { appendFileSync, readFileSync } from 'node:fs';

const FILES = ['own/marks', '/data/marks'];

export default function handle() {
  for (const file of FILES) appendFileSync(file, 'x');
  return FILES.map((file) => readFileSync(file, 'utf8')).join();
}
