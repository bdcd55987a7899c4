# Proposes updates for the exact versions in this repository. See "Add a library" in docs/internals/libraries.md.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /scripts/mutate]
    schedule: { interval: weekly }
    versioning-strategy: increase
    # A hijacked release is usually withdrawn within days.
    cooldown: { default-days: 7 }
    # A major update gets a pull request of its own, so that it does not hold up the others.
    groups:
      libraries: { dependency-type: production, update-types: [minor, patch] }
      tools: { dependency-type: development, update-types: [minor, patch] }
    ignore:
      # The types are those of the oldest Node in "engines".
      - { dependency-name: "@types/node", update-types: ["version-update:semver-major"] }

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule: { interval: monthly }
    groups:
      actions: { patterns: ["*"] }

  - package-ecosystem: docker
    directory: /deploy/container
    schedule: { interval: monthly }
    groups:
      images: { patterns: ["*"] }
