/** The condition that a process reports: its machine, its clock, and the last test of its disk. */
import { hostname } from 'node:os';
import { backgroundClock } from '../../adapters/system/clock.ts';
import { NO_DISK_USE, type Condition, type Fault, type StoredBytes } from '../../core/model/condition.ts';
import { testDisk, type DiskState } from '../../os/disk.ts';

const TEST_MS = 3_000;
const MEASURE_MS = 30_000;
const HUNG_MS = 20_000;
const MIB = 1_048_576;
/** A disk is almost full below both. */
const LOW = { bytes: 256 * MIB, share: 0.05 } as const;

function faultOf(place: string, { failure, freeBytes, totalBytes }: DiskState): Fault | undefined {
  if (failure === 'full') return { kind: 'disk-full', subject: '', place, detail: '' };
  if (failure !== undefined) return { kind: 'disk-failed', subject: '', place, detail: failure };
  if (freeBytes >= Math.min(LOW.bytes, totalBytes * LOW.share)) return undefined;
  return { kind: 'disk-low', subject: '', place, detail: `${Math.floor(freeBytes / MIB)} MiB free` };
}

interface Sources {
  /** Of a worker. */
  readonly listener?: string | undefined;
  /** Its further faults. */
  readonly faults?: (() => readonly Fault[]) | undefined;
  readonly stored?: () => Promise<Partial<StoredBytes>>;
}

/** Tests the disk until the process exits. */
export function watchCondition(directory: string, sources: Sources = {}): () => Condition {
  const { listener = '', faults = () => [], stored } = sources;
  const host = hostname();
  let fault: Fault | undefined;
  let disk: DiskState | undefined;
  let bytes: Partial<StoredBytes> | undefined;
  const test = async (): Promise<void> => {
    const hung = backgroundClock.after(HUNG_MS, () => {
      fault = { kind: 'disk-failed', subject: '', place: directory, detail: 'no response' };
    });
    disk = await testDisk(directory);
    hung.cancel();
    fault = disk && faultOf(directory, disk);
    backgroundClock.after(TEST_MS, () => void test());
  };
  const measure = async (): Promise<void> => {
    bytes = await stored?.().catch(() => undefined);
    backgroundClock.after(MEASURE_MS, () => void measure());
  };
  void test();
  if (stored !== undefined) void measure();
  return () => ({
    host,
    wallMs: Date.now(),
    listener,
    faults: [...(fault ? [fault] : []), ...faults()],
    disk: disk &&
      bytes && { totalBytes: disk.totalBytes, freeBytes: disk.freeBytes, ...NO_DISK_USE, ...bytes },
  });
}
