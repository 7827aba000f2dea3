/** What sandboxes run from: unpacked artifacts, and unpacked images. */
import type { UnpackedArtifacts, WantedImage } from '../../ports/unpacked-artifacts.ts';
import type { ImageStore } from './image-store.ts';

export function artifactsAndImages(artifacts: UnpackedArtifacts, images: ImageStore): UnpackedArtifacts {
  return {
    held: () => [...artifacts.held(), ...images.held()],
    ensure: (digest, sources, image?: WantedImage) =>
      image === undefined ? artifacts.ensure(digest, sources) : images.ensure(digest, sources, image),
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
