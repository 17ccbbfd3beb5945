# Steps, scheduling and result records for .ci/run.
export CI=true SKEIN_CI=1 SKEIN_REQUIRE_NATIVE=1 SKEIN_WERROR=1
tools=$PWD/build/ci
export PATH=$PATH:$tools/servers/bin

# run_stage NAME ARGUMENT...: runs the function stage_NAME, then prints the summary and exits.
run_stage() {
  if ! declare -F "stage_$1" >/dev/null; then
    echo "Unknown stage \"$1\". Use one of: $(compgen -A function stage_ | cut -d_ -f2 | xargs)" >&2
    exit 2
  fi
  results=$(mktemp -d)
  # Counts as a failure unless the stage reaches its end.
  echo interrupted >"$results/run.status"
  trap finish EXIT
  trap 'exit 1' INT TERM
  "stage_$1" "${@:2}"
  rm "$results/run.status"
}

finish() {
  cat "$results"/*.log 2>/dev/null
  echo "== finished after $SECONDS s"
  node .ci/summary.mjs "$results"
  local status=$?
  rm -rf "$results"
  exit $status
}

# step NAME SECONDS COMMAND...: runs the command with a time limit, and records its exit code.
step() {
  local name=$1 seconds=$2 started=$SECONDS
  echo "== $name"
  echo interrupted >"$results/$name.status"
  nice -n "${niceness:-0}" timeout --kill-after=20 "$seconds" "${@:3}" </dev/null
  local status=$?
  echo $status >"$results/$name.status"
  echo "== $name: exit code $status after $((SECONDS - started)) s"
}

# tests NAME COMMAND...: a step whose command runs vitest. Each of its tests is counted.
tests() {
  # Stays empty, which counts as a failure, if vitest writes no report.
  touch "$results/$1.json"
  step "$1" 4500 "${@:2}" --reporter=default --reporter=json --outputFile.json="$results/$1.json"
}

# built_tests NAME ARGUMENT...: runs vitest on the existing build.
built_tests() { tests "$1" npm run test:built -- "${@:2}"; }

# on_node MAJOR COMMAND...: runs the command on that version of Node.js, which is installed if necessary.
on_node() {
  local bin=$tools/node-$1/node_modules/node/bin
  [[ -x $bin/node ]] || step "install-node-$1" 600 .ci/setup "node-$1"
  PATH=$bin:$PATH "${@:2}"
}

# in_background NICENESS FUNCTION: starts the function at a lower priority. Its output is printed at the end.
in_background() { niceness=$1 "$2" >"$results/$2.log" 2>&1 & }
