/** Stands in for a database driver, so that the example needs no server. It accepts any password but an empty one. */

export interface Product {
  readonly id: string;
  readonly name: string;
  readonly cents: number;
  readonly stock: number;
}

const PRODUCTS: readonly Product[] = [
  { id: 'tea', name: 'green tea', cents: 450, stock: 120 },
  { id: 'pot', name: 'a teapot', cents: 2_900, stock: 3 },
];

export function connect(password: string | undefined): { products(): readonly Product[] } {
  if (password === undefined || password === '') throw new Error('the database needs a password');
  return { products: () => PRODUCTS };
}
