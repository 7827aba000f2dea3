/**
 * Replaces `Math.random` in each new context. A context has its own `Math`, which V8 seeds from a generator
 * that all clones share.
 */
import { syncBuiltinESMExports } from 'node:module';
import vm from 'node:vm';

type Random = () => number;
type Replace = (random: Random) => void;
type Realms = new () => { evaluate(code: string): unknown };

/**
 * A `Math` that the function has put into the context stays as it is. The new method belongs to the context,
 * so its `constructor` does not lead outside.
 */
const REPLACE = `(draw) => {
  if (Math.__proto__ === {}.__proto__) Math.random = { random: () => draw() }.random;
}`;

export function replaceInNewContexts(random: Random): void {
  const script = new vm.Script(REPLACE);
  const replaced = new WeakSet<object>();
  const { createContext } = vm;
  // oxlint-disable-next-line typescript/unbound-method
  const { runInContext } = vm.Script.prototype;
  const prepared = (context: vm.Context): vm.Context => {
    if (replaced.has(context)) return context;
    try {
      (runInContext.call(script, context) as Replace)(random);
      replaced.add(context);
    } catch {
      // The context hides `Math`, or it is no context, which Node reports.
    }
    return context;
  };
  // Functions, modules and the context's own `eval` run in it without a script.
  vm.createContext = (...given) => prepared(createContext(...given));
  // Both kinds of `runInNewContext` create their context internally, and then call this method.
  vm.Script.prototype.runInContext = function (context, options): unknown {
    return runInContext.call(this, prepared(context), options);
  };
  syncBuiltinESMExports();
  replaceInRealms(random);
}

/** Node has them with `--experimental-shadow-realm`. */
function replaceInRealms(random: Random): void {
  const original = Reflect.get(globalThis, 'ShadowRealm') as Realms | undefined;
  if (original === undefined) return;
  const ShadowRealm = new Proxy(original, {
    construct(target, given, newTarget) {
      const realm = Reflect.construct(target, given, newTarget) as InstanceType<Realms>;
      (realm.evaluate(REPLACE) as Replace)(random);
      return realm;
    },
  });
  Object.assign(globalThis, { ShadowRealm });
}
