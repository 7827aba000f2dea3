/** What sandboxes run from: unpacked artifacts, and unpacked images. */
import type { UnpackedArtifacts } from '../../ports/unpacked-artifacts.ts';
import type { ImageStore } from './image-store.ts';

export function artifactsAndImages(artifacts: UnpackedArtifacts, images: ImageStore): UnpackedArtifacts {
  return {
    held: () => [...artifacts.held(), ...images.held()],
    ensure: (digest, sources, wanted) =>
      wanted !== undefined && 'name' in wanted
        ? images.ensure(digest, sources, wanted)
        : artifacts.ensure(digest, sources, wanted),
    // Each knows its own directories and digests.
    onSandbox(directory, became) {
      artifacts.onSandbox(directory, became);
      images.onSandbox(directory, became);
    },
    async forget(digest) {
      await Promise.all([artifacts.forget(digest), images.forget(digest)]);
    },
  };
}
