worker:
  runsAsIn: '0.4'
  files:
    wrangler.toml: |
      main = "src/worker.js"
      [vars]
      MODE = "live"
    src/worker.js: &worker |
      export default { fetch: () => new Response('hello') };
worker-with-assets:
  runsAsIn: '0.4'
  files:
    wrangler.jsonc: { main: src/index.js, assets: { directory: public } }
    src/index.js: *worker
    public/index.html: <h1>Hello</h1>
pages:
  runsAsIn: '0.4'
  files:
    wrangler.toml: pages_build_output_dir = "www"
    www/index.html: <h1>Hello</h1>
lambda-in-node:
  runsAsIn: '0.4'
  files:
    index.mjs: &lambda |
      export const handler = async () => ({ statusCode: 200 });
lambda-named:
  runsAsIn: '0.4'
  keys: { lambda: { handler: orders.handler } }
  files:
    orders.mjs: *lambda
lambda-in-python:
  runsAsIn: '0.4'
  files:
    lambda_function.py: |
      def lambda_handler(event, context):
          return {"statusCode": 200}
lambda-in-python-with-a-local-test:
  runsAsIn: '0.4'
  files:
    app.py: |
      def handler(event, context):
          return {"statusCode": 200}
      if __name__ == "__main__":
          print(handler({}, None))
lambda-with-a-serverless-file:
  files:
    serverless.yml: 'functions: { hello: { handler: handler.handler } }'
    handler.mjs: *lambda
fastapi-with-mangum:
  files:
    requirements.txt: "fastapi\nmangum"
    main.py: |
      from fastapi import FastAPI
      from mangum import Mangum
      app = FastAPI()
      handler = Mangum(app)
functions-framework-in-node:
  files:
    package.json: { dependencies: { '@google-cloud/functions-framework': '3' } }
    index.js: require('@google-cloud/functions-framework').http('hello', (_, response) => response.send());
functions-framework-in-python:
  files:
    requirements.txt: functions-framework
    main.py: |
      import functions_framework
      @functions_framework.http
      def hello(request):
          return "hello"
go:
  files:
    go.mod: module example.com/hello
    main.go: package main
go-with-a-procfile:
  files:
    go.mod: module example.com/hello
    Procfile: 'web: bin/api -v'
    cmd/api/main.go: package main
    cmd/seed/main.go: package main
executable:
  runsAsIn: '0.3'
  files:
    serve: "\x7FELF"
    notes.txt: A compiled program.
given-command:
  runsAsIn: '0.3'
  keys: { command: [./run.sh, --quiet] }
  files:
    run.sh: '#!/bin/sh'
procfile:
  runsAsIn: '0.3'
  files:
    Procfile: 'web: ./run.sh'
    run.sh: '#!/bin/sh'
dockerfile:
  files:
    Dockerfile: FROM scratch
maven:
  files:
    pom.xml: <project/>
    Procfile: 'web: java -jar target/app.jar'
rust:
  files:
    Cargo.toml: '[package]'
    src/main.rs: fn main() {}
nothing:
  files:
    README.md: No code.
