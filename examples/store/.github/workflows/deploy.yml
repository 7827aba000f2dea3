# Deploys main to production, and each pull request to a preview. README.md lists the repository's settings.
on:
  push:
    branches: [main]
  pull_request:
    types: [opened, reopened, synchronize, closed]
concurrency: deploy-${{ github.event.number || 'main' }}
jobs:
  deploy:
    # Skips pull requests from forks.
    if: github.event_name == 'push' || github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-latest
    timeout-minutes: 30 # a canary waits until it has had enough requests
    env:
      PREVIEW: pr-${{ github.event.number }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - run: npm install --global ./.github/baton.tgz
      - run: baton login ${{ vars.BATON_HOST }} --fingerprint ${{ vars.BATON_FINGERPRINT }}
        env:
          BATON_TOKEN: ${{ secrets.BATON_TOKEN }}

      # The jobs get too few calls for a canary, so they follow when the server's has passed.
      - name: Deploy to production
        if: github.event_name == 'push'
        run: |
          baton deploy --name store-web --canary 10,50 --yes
          baton deploy --name store-jobs --yes

      - name: Deploy the preview
        if: github.event_name == 'pull_request' && github.event.action != 'closed'
        run: |
          printenv PREVIEW_ENV > .env.preview
          baton deploy --preview "$PREVIEW" --env-file .env.preview --with-release --yes
        env:
          PREVIEW_ENV: ${{ secrets.PREVIEW_ENV }}

      - name: Delete the preview
        if: github.event.action == 'closed'
        run: baton preview delete "$PREVIEW" --if-exists
