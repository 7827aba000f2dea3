import { expect, it } from 'vitest';
import { portElements } from '../../../src/sandbox/jail/network/port-ranges.ts';

it.each([
  [{ only: [] }, []],
  [{ only: [81, 65_535, 80, 5_432, 80, 82] }, ['80-82', '5432', '65535']],
  [{ except: [] }, ['1-65535']],
  [{ except: [4_223, 1, 4_222, 4_225, 65_535] }, ['2-4221', '4224', '4226-65534']],
])('the host ports %j are intervals that do not touch', (ports, elements) => {
  expect(portElements(ports)).toEqual(elements);
});
