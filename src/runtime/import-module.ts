type Import = (url: string) => Promise<unknown>;

/** shim-loader.ts passes it, because a script of node:vm has no stable `import()`. */
declare const loaderImport: Import | undefined;

export const importModule: Import = typeof loaderImport === 'function' ? loaderImport : (url) => import(url);
