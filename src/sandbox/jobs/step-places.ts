/** Where the steps of a job run: as plain processes, or each in a jail (../jail/job-jails.ts). */
import { spawn } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { VolumeOffer } from '../../core/model/functions/volume.ts';
import { killOne } from '../process/guardian.ts';
import type { SandboxProcess } from '../process/place.ts';
import { inspectVolume } from '../volumes/scripts.ts';
import type { StepSite } from './steps.ts';

const at = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
/** One file if it is built, which jails need. The other paths are for code that runs from its sources. */
export const JOB_PROGRAM: string =
  ['../../../processes/job-program.cjs', '../../../dist/processes/job-program.cjs']
    .map(at)
    .find(existsSync) ?? at('program/job-program.ts');

export const HOST_LOCKS = '/proc/locks';

/** The parts of the host that a step gets. */
export interface StepNeeds {
  /** A volume without an id is a temporary directory of the worker, which has no marker. */
  readonly volume?: Pick<VolumeOffer, 'name' | 'path' | 'id'> | undefined;
  readonly writesVolume?: boolean;
  readonly stage?: string;
  /** The path of restic. */
  readonly restic?: string;
  readonly hasNetwork?: boolean;
  readonly readsLocks?: boolean;
  /** Whether it gives way to functions. A step that may hold a database's lock must not. */
  readonly isBackground?: boolean;
}

export interface StepProcess {
  readonly process: SandboxProcess;
  readonly site: StepSite;
  /** Kills what is left of it, and removes its place. It may be called again. */
  close(): Promise<void>;
}

export interface StepPlaces {
  start(needs: StepNeeds): Promise<StepProcess>;
}

export const plainSteps: StepPlaces = {
  async start({ volume, stage = '', restic = '' }) {
    if (volume !== undefined && volume.id !== '') await inspectVolume(volume.path, volume.id);
    const site = { volume: volume === undefined ? '' : realpathSync(volume.path), stage, restic };
    const env = { PATH: process.env['PATH'] ?? '/usr/bin:/bin' };
    const child = spawn(process.execPath, [JOB_PROGRAM], { cwd: '/', env, detached: true });
    let group = child.pid;
    return {
      process: child,
      site: { ...site, isJailed: false, sharesLocks: true, locks: HOST_LOCKS },
      close() {
        if (group !== undefined) killOne(-group);
        group = undefined;
        return Promise.resolve();
      },
    };
  },
};
