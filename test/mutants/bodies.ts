/** Bugs in the freeing of bodies' memory. */
import type { Mutant } from './mutant.ts';

export const bodies: readonly Mutant[] = [
  {
    id: 'piece-freed-before-written',
    group: 'bodies',
    title: 'a piece is freed while its write is pending, so a slow reader gets the bytes of another (FP3)',
    source: 'own',
    edits: [
      {
        file: 'src/proxy/common/pieces.ts',
        find: '  if (!isPiece(bytes)) return stream.write(bytes);',
        replace: '  if (!isPiece(bytes)) return stream.write(bytes);\n  release(bytes);',
      },
    ],
    checks: ['tests'],
  },
];
