/**
 * The schemas of the function keys that the leader reads: scaling, placement, the release command and
 * background processes. document.ts combines them with the other keys. The texts in `meta` become the rows of
 * docs/reference/function-keys.md.
 */
import { z } from 'zod';
import { PLACEMENT_STRATEGIES, type FunctionSpec } from '../../../core/model/function.ts';
import { DEFAULT_STABLE_WINDOW_MS } from '../../../core/model/functions/grace.ts';
import { FIXED_DEFAULTS } from '../../../core/model/functions/set-keys.ts';
import { isLabelKey, isLabelValue, LABEL_KEY_HINT, LABEL_VALUE_HINT } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { commandLine, processes } from './process-keys.ts';
import { map, whole, type Schemas } from './schemas.ts';

/**
 * The keys of this file after parsing. The defaults of `target` and `scaleToZeroGraceMs` depend on other
 * keys, so spec.ts adds them later.
 */
export interface ScalingKeys extends Omit<FunctionSpec['scaling'], 'target' | 'scaleToZeroGraceMs'> {
  readonly target?: number | undefined;
  readonly scaleToZeroGraceMs?: number | undefined;
}

export const scaling: Schemas<ScalingKeys> = {
  target: z.number().min(0.01).max(10_000).optional().meta({
    section: 'Scaling',
    description: 'Desired requests in flight per sandbox.',
    byDefault: '`concurrency`, or 100',
  }),
  targetUtilizationPct: z.number().min(1).max(100).default(FIXED_DEFAULTS.targetUtilizationPct).meta({
    section: 'Scaling',
    description:
      'The share of `target` that the autoscaler aims for. A concurrency limit of 1 is used in full.',
  }),
  min: whole(0, 10_000)
    .default(FIXED_DEFAULTS.min)
    .meta({ section: 'Scaling', description: 'The smallest number of sandboxes.' }),
  max: whole(0, 10_000)
    .default(FIXED_DEFAULTS.max)
    .meta({ section: 'Scaling', description: 'The largest number of sandboxes; 0: no limit.' }),
  initial: whole(0, 10_000)
    .default(FIXED_DEFAULTS.initial)
    .meta({ section: 'Scaling', description: 'Sandboxes to start when the function is created.' }),
  activation: whole(1, 10_000)
    .default(FIXED_DEFAULTS.activation)
    .meta({ section: 'Scaling', description: 'Smallest scale above zero.' }),
  stableWindowMs: whole(1_000, 3_600_000)
    .default(DEFAULT_STABLE_WINDOW_MS)
    .meta({ section: 'Scaling', description: 'Window over which concurrency is averaged.' }),
  panicWindowPct: z
    .number()
    .min(1)
    .max(100)
    .default(FIXED_DEFAULTS.panicWindowPct)
    .meta({ section: 'Scaling', description: 'The panic window, as a share of the stable window.' }),
  panicThresholdPct: z.number().min(110).max(1_000).default(FIXED_DEFAULTS.panicThresholdPct).meta({
    section: 'Scaling',
    description:
      'Ratio of needed to ready sandboxes that starts panic mode, which blocks scale-down for a stable window.',
  }),
  maxScaleUpRate: z
    .number()
    .min(1.1)
    .max(10_000)
    .default(FIXED_DEFAULTS.maxScaleUpRate)
    .meta({ section: 'Scaling', description: 'Largest factor by which the ready sandboxes grow in 2 s.' }),
  maxScaleDownRate: z
    .number()
    .min(1.1)
    .max(10_000)
    .default(FIXED_DEFAULTS.maxScaleDownRate)
    .meta({ section: 'Scaling', description: 'Largest factor by which the ready sandboxes shrink in 2 s.' }),
  scaleDownDelayMs: whole(0, 3_600_000).default(FIXED_DEFAULTS.scaleDownDelayMs).meta({
    section: 'Scaling',
    description:
      'How long the load must stay lower before scaling down. Each step that `maxScaleDownRate` allows waits this long.',
  }),
  scaleToZeroGraceMs: whole(0, 3_600_000).optional().meta({
    section: 'Scaling',
    description:
      'How long the last sandbox stays after a stable window without requests. The shorter default applies to previews, and with `keepPaused` or a `stableWindow` under a minute.',
    byDefault: '[900000, or 30000](../functions/scaling.md#cold-starts)',
  }),
  burstCapacity: whole(-1, 1_000_000).default(FIXED_DEFAULTS.burstCapacity).meta({
    section: 'Scaling',
    description:
      'Spare capacity, in requests. Below it, the autoscaler uses the current load instead of the average. 0: only at scale zero; −1: always.',
  }),
  placement: z
    .enum(['default', ...PLACEMENT_STRATEGIES])
    .default(FIXED_DEFAULTS.placement)
    .meta({
      section: 'Placement and resources',
      description:
        "[How a worker is chosen](function-keys.md#placement-policies); `default`: the control plane's setting, [spread over hosts](../functions/scaling.md) if that is `least-allocated`. Other values do not spread.",
    }),
  selector: map(
    z.string().refine(isLabelKey, LABEL_KEY_HINT),
    z.string().refine(isLabelValue, LABEL_VALUE_HINT),
  ).meta({
    section: 'Placement and resources',
    description: 'Labels that the worker must have, such as `{ disk: ssd }`.',
    range: `up to ${limits.labels} labels`,
  }),
  packaging: z
    .string()
    .max(limits.commandWordChars)
    .optional()
    .meta({
      section: 'Set by the command line',
      description: 'The [kind and the build flags](builds.md#the-stored-choice) of the deployment.',
      range: `up to ${limits.commandWordChars} characters`,
    }),
  release: commandLine.optional().meta({
    section: 'Commands and processes',
    description: 'Runs once before each new revision gets its trial.',
    range: 'a command',
  }),
  releaseTimeoutMs: whole(1_000, limits.runMs).optional().meta({
    section: 'Commands and processes',
    description: 'The release command is stopped after this time, and the deployment fails.',
    byDefault: '1800000',
  }),
  processes: processes.optional().meta({
    section: 'Commands and processes',
    description:
      'Background processes. `count`: 0–1000, default 1. `grace` or `graceMs`: from SIGTERM to SIGKILL, up to 1h, default 30s.',
    range: 'up to 16 names, each with a command or `{ command, count, grace }`',
  }),
};
