/**
 * The schema of the setting `preview`, for settings.ts. It marks a function as part of a preview, a temporary
 * copy of a project, and `baton deploy --preview` writes it (docs/functions/ci.md#previews).
 */
import { z } from 'zod';
import { isTag } from '../../../core/model/functions/address.ts';
import type { Preview } from '../../../core/model/functions/settings.ts';
import { isLabel } from '../../../lib/ids.ts';

export const PREVIEW_NAME_HINT = 'use a-z, 0-9 and "-", not only digits and no "--", such as pr-12';
/** The latest expiry that is accepted, which is the end of the year 9999. */
const LATEST_MS = 253_402_300_799_999;

export const preview: z.ZodType<Preview> = z
  .strictObject(
    {
      name: z
        .string('missing; omit the key, and run baton deploy --preview NAME')
        .refine(isTag, PREVIEW_NAME_HINT),
      expiresMs: z.preprocess(
        (value) => (typeof value === 'string' ? Number(value) : value),
        z.int().min(1).max(LATEST_MS),
      ),
      allowCalls: z.array(z.string().refine(isLabel, 'write the name of a function')).default([]),
    },
    'omit the key, and run baton deploy --preview NAME',
  )
  .transform(({ allowCalls, ...rest }) => (allowCalls.length === 0 ? rest : { ...rest, allowCalls }));
