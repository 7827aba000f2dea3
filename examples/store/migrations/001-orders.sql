CREATE TABLE orders (
  id serial PRIMARY KEY,
  item text NOT NULL
);

CREATE TABLE invoices (
  order_id integer PRIMARY KEY REFERENCES orders,
  text text NOT NULL
);
