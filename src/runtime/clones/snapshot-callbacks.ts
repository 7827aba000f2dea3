/**
 * A template is like a startup snapshot, so libraries get the same callbacks
 * (https://nodejs.org/api/v8.html#startup-snapshot-api). They register them only while `isBuildingSnapshot()`
 * is true.
 */
import { syncBuiltinESMExports } from 'node:module';
import v8 from 'node:v8';
import { callingFiles } from './draws.ts';

type Callback = (data?: unknown) => unknown;

export class SnapshotCallbacks {
  /** The source files that have added a callback for each clone. */
  readonly resetting: Set<string> = new Set();
  readonly #serialize: (() => unknown)[] = [];
  readonly #deserialize: (() => unknown)[] = [];
  #main: (() => unknown) | undefined;
  #isBuilding = true;

  /** Call this before the function loads. Node's own modules keep the original object. */
  install(): void {
    const startupSnapshot = {
      isBuildingSnapshot: (): boolean => this.#isBuilding,
      addSerializeCallback: (callback: Callback, data?: unknown): void => {
        this.#serialize.push(() => callback(data));
      },
      addDeserializeCallback: (callback: Callback, data?: unknown): void => {
        const [file] = callingFiles();
        if (file !== undefined) this.resetting.add(file);
        this.#deserialize.push(() => callback(data));
      },
      setDeserializeMainFunction: (callback: Callback, data?: unknown): void => {
        this.#main = () => callback(data);
      },
    };
    Object.assign(v8, { startupSnapshot });
    syncBuiltinESMExports();
  }

  runInTemplate(): void {
    for (const callback of this.#serialize) callback();
    this.#isBuilding = false;
  }

  runInClone(): void {
    for (const callback of this.#deserialize) callback();
    this.#main?.();
  }
}
