# Everything here needs Python 3.15 or newer and make; the first target that runs makes the virtual environment.
PYTHON_VERSION := $(file <.python-version)
# A system's own python3 is often older than one that was installed beside it.
PYTHON ?= $(or $(shell command -v python$(PYTHON_VERSION)),python3)
OLD_PYTHON_MESSAGE := Watchkeeper needs Python $(PYTHON_VERSION), and $(PYTHON) is older. \
	Name a newer one with PYTHON=, or see docs/how-to/install.md
COMMA := ,
VENV := .venv
BIN := $(VENV)/bin
READY := $(VENV)/.ready
TOOLS := $(VENV)/supply-chain
SITE_TOOLS := $(VENV)/site
PROGRAMS := .programs
NGINX_PREFIX := $(CURDIR)/$(PROGRAMS)/nginx
BALANCERS_PREFIX := $(CURDIR)/$(PROGRAMS)/balancers
MONGOSH := $(PROGRAMS)/mongosh/node_modules/.bin/mongosh
OLD_MONGOD := $(PROGRAMS)/mongodb-7.0/bin/mongod

export PATH := $(PATH):$(NGINX_PREFIX)/bin:$(BALANCERS_PREFIX)/bin:$(CURDIR)/$(dir $(MONGOSH))
# Without stored bytecode, each child process of a test compiles the console.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: help demo test check lint test-thorough test-live test-day test-hosts test-outages test-long bench snapshots \
	documents nearest-tests site animation programs dist lock install-locked sbom audit clean

help:  ## list these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-15s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

$(READY): pyproject.toml constraints.txt
	@$(PYTHON) -c 'import sys; sys.version_info >= ($(subst .,$(COMMA),$(PYTHON_VERSION))) or sys.exit("$(OLD_PYTHON_MESSAGE)")'
	$(PYTHON) -m venv $(VENV)
	$(BIN)/python -m pip install --quiet --constraint constraints.txt --editable '.[lab,web,dev]'
	@touch $(READY)

demo: $(READY)  ## open the console on a cluster on this machine
	$(BIN)/watchkeeper demo

PARALLEL_PYTEST = $(BIN)/pytest --ignore tests/live -p no:anyio --maxprocesses 8 --dist worksteal

# Each worker collects all tests, which is a large part of this suite's time. So it has no spare worker.
test: $(READY)  ## the pure tests, one case of each action and screen, and the snapshots of the main flows
	$(PARALLEL_PYTEST) --numprocesses $$(nproc) -m "not live and not hosts and not slow and not thorough"

check: lint test test-thorough test-live  ## everything that must pass before a change is merged

lint: $(READY)  ## format, lint, spelling, types and import rules
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/codespell console plugins tests themes docs README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md
	$(BIN)/shellcheck --shell sh $$(find console plugins -name '*.sh')
	$(BIN)/shellcheck .ci/run .ci/archive/watchkeeper
	$(BIN)/mypy
	$(BIN)/lint-imports

# One worker more than cores, because some tests wait.
test-thorough: $(READY)  ## the other tests that need no cluster: faults, kills, variants, every screen
	$(PARALLEL_PYTEST) --numprocesses $$(($$(nproc) + 1)) -m "not live and not hosts and not slow and thorough" $(ARGS)

test-live: programs  ## the tests on real mongod, haproxy, nginx and sshd processes
	$(BIN)/pytest -m "live and not slow" --ignore tests/screens --numprocesses 2 --dist loadgroup --timeout 300

test-day: programs  ## a short working day on the lab: one console in a real terminal, driven by keys
	$(BIN)/pytest -m live tests/live/test_short_day.py

$(MONGOSH):  # runs the scripts of `config roles`
	npm install --prefix $(PROGRAMS)/mongosh --ignore-scripts --omit optional --no-audit --no-fund mongosh@2.12.0

$(OLD_MONGOD):  # for the test of an upgrade
	micromamba create --yes --quiet --prefix $(CURDIR)/$(PROGRAMS)/mongodb-7.0 --channel conda-forge mongodb=7.0

test-hosts: programs dist $(MONGOSH) $(OLD_MONGOD)  ## the tests on booted Debian systems that have not passed on this commit; SHARD=2/6 runs a part
	$(BIN)/python -m pytest -m hosts -p tests.live.hosts.long_run --shard $(or $(SHARD),1/1) $(ARGS)

test-outages: programs  ## compare the console with what real clients get; ARGS=--help lists the options
	$(BIN)/python -m tests.outages $(ARGS)

LONG_SUITE.slow := pytest -m slow
LONG_SUITE.simulation := tests.simulation
LONG_SUITE.mutations := tests.mutations
LONG_SUITE.faults := tests.faults
LONG_SUITE.race := tests.faults.race
LONG_SUITE.kill := tests.faults.kill
LONG_SUITE.kill-runbooks := tests.faults.runbooks

test-long: programs  ## SUITE=slow, simulation, mutations, faults, race, kill or kill-runbooks, with options in ARGS
	$(BIN)/python -m $(or $(LONG_SUITE.$(SUITE)),$(error Choose a suite with SUITE=; `make help` lists them)) $(ARGS)

bench: programs  ## measure start, idle cost, detection and growth; needs a quiet machine
	$(BIN)/python -m tests.bench

snapshots: $(READY)  ## approve the screens as they are now; look at each of them first
	$(BIN)/pytest tests/screens --snapshot-update

documents: $(READY)  ## write the generated parts of docs/
	$(BIN)/python -m tests.documents

nearest-tests: $(READY)  ## record which tests execute each module, so that CI finds the tests of a change
	THOROUGH=sample $(PARALLEL_PYTEST) --numprocesses $$(($$(nproc) + 1)) -m "not live and not hosts and not slow" --record-nearest-tests

$(SITE_TOOLS)/.ready: .ci/site/requirements.txt
	$(PYTHON) -m venv $(SITE_TOOLS)
	$(SITE_TOOLS)/bin/python -m pip install --quiet --requirement $<
	@touch $@

site: $(SITE_TOOLS)/.ready  ## build/site: the manual as a website with a search; fails on a broken link
	rm -rf build/site build/site-cache
	$(SITE_TOOLS)/bin/sphinx-build --quiet --fail-on-warning --conf-dir .ci/site --doctree-dir build/site-cache . build/site

animation: programs  ## record the animation of the README from the demo; needs a quiet machine
	$(BIN)/python -m tests.animation

# Before the tests, because these have timeouts, and some have no network.
programs: $(READY)  ## download mongod and haproxy unless they are installed, and with micromamba nginx, Traefik and Caddy
	$(BIN)/python -c 'from console.lab import programs; print(programs.find_mongod(), programs.find_haproxy())'
	if command -v micromamba && [ ! -x $(NGINX_PREFIX)/bin/nginx ]; then \
		micromamba create --yes --quiet --prefix $(NGINX_PREFIX) --channel conda-forge nginx=1.31.1; \
	fi
	if command -v micromamba && [ ! -x $(BALANCERS_PREFIX)/bin/traefik ]; then \
		micromamba create --yes --quiet --prefix $(BALANCERS_PREFIX) --channel conda-forge traefik=3.7.1 caddy=2.11.2; \
	fi

$(TOOLS)/.ready: Makefile  # tools with dependencies of their own, which the console does not need
	$(PYTHON) -m venv $(TOOLS)
	$(TOOLS)/bin/python -m pip install --quiet uv==0.14.1 cyclonedx-bom==9.0.2 pip-audit==2.10.1 conda-pack==0.9.2
	@touch $@

dist: $(TOOLS)/.ready  ## dist/: the wheel, and an archive with its own Python for Linux x86-64; needs micromamba
	$(TOOLS)/bin/python .ci/archive/build.py

lock: $(TOOLS)/.ready  ## requirements.lock: the versions of constraints.txt with the hashes of their files
	$(TOOLS)/bin/uv pip compile --quiet --generate-hashes --universal --python-version $(PYTHON_VERSION) \
		--no-header --no-annotate --output-file requirements.lock constraints.txt

install-locked:  ## the console and its tools from requirements.lock; pip refuses files with other hashes
	$(PYTHON) -m venv $(VENV)
	$(BIN)/python -m pip install --quiet --no-deps --require-hashes --requirement requirements.lock
	$(BIN)/python -m pip install --quiet --no-deps --no-build-isolation --editable .
	@touch $(READY)

sbom: $(TOOLS)/.ready  ## sbom.json: all locked dependencies, in the format CycloneDX
	$(TOOLS)/bin/cyclonedx-py requirements --pyproject pyproject.toml --output-reproducible --output-file sbom.json \
		requirements.lock

audit: $(TOOLS)/.ready  ## known vulnerabilities of the locked versions; fails if one cannot be looked up
	$(TOOLS)/bin/pip-audit --strict --disable-pip --requirement requirements.lock

clean:  ## delete the virtual environment, the programs and the caches
	rm -rf $(VENV) $(PROGRAMS) build dist .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache
