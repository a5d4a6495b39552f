"""Feeds scripts/dev/checks/check-includes a small tree with violations and compares what it says."""

import pathlib
import subprocess
import sys
import tempfile

SOURCES = {
    "core/good.cpp": '#include <map>\n#include "core/good.hpp"\n#include "base/ids.hpp"\n#include "hive/v1/task.pb.h"\n',
    "core/clock.cpp": "#include <chrono>\nauto now() { return std::chrono::system_clock::now(); }\n",
    "core/thread.cpp": "#include <thread>\n",
    "core/caf.cpp": "#include <caf/actor.hpp>\n",
    "core/up.cpp": '#include "persistence/store.hpp"\n',
    "core/expr/good.cpp": '#include "base/utf8.hpp"\n#include "core/expr/regex/regex.hpp"\n',
    "core/expr/impure.cpp": '#include "core/machine.hpp"\n#include <regex>\nauto now() { return std::chrono::system_clock::now(); }\n',
    "core/expr/regex/up.cpp": '#include "core/expr/language/parser.hpp"\n',
    "core/expression.cpp": '#include "core/expr/expression.hpp"\n',
    "persistence/sideways.cpp": '#include <lmdb++.h>\n#include "metrics/node_probe.hpp"\n',
    "replication/good.cpp": '#include <raft.h>\n#include "core/tables/table.hpp"\n#include "replication/driver/driver.hpp"\n',
    "replication/clock.cpp": "#include <chrono>\nauto now() { return std::chrono::steady_clock::now(); }\n",
    "replication/impure.cpp": '#include <thread>\n#include <caf/actor.hpp>\n#include "persistence/store.hpp"\n',
    "actors/raft.cpp": "#include <raft.h>\n",
    "metrics/sideways.cpp": '#include <prometheus/counter.h>\n  #  include "persistence/store.hpp"\n',
    "metrics/beast.cpp": "#include <boost/beast/http.hpp>\n",
    "wire/http/good.cpp": '#include <boost/beast/http.hpp>\n#include "wire/http/server.hpp"\n',
    "actors/boost.cpp": "#include <boost/asio.hpp>\n",
    "actors/good.cpp": '#include <caf/actor.hpp>\n#include "persistence/store.hpp"\n#include "metrics/node_probe.hpp"\n',
    "actors/lmdb.cpp": "#include <lmdb++.h>\n",
    "actors/concrete.cpp": '#include "persistence/lmdb_store.hpp"\n',
    "wire/gate/good.cpp": '#include <openssl/ssl.h>\n#include "wire/gate/relay/frame_check.hpp"\n',
    "wire/gate/caf.cpp": "#include <caf/actor.hpp>\n",
    "wire/gate/up.cpp": '#include "wire/messages/interfaces.hpp"\n',
    "client/openssl.cpp": "#include <openssl/ssl.h>\n",
    "client/good.cpp": '#include "wire/messages/interfaces.hpp"\n#include "config/config.hpp"\n',
    "apps/hived/peers/good.cpp": '#include "client/network/link.hpp"\n#include "actors/context/peer_network.hpp"\n',
    "apps/hived/peers/server.cpp": '#include "actors/replicator/replicator.hpp"\n',
    "core/tables/good.cpp": '#include "core/tables/keys.hpp"\n',
    "core/tables/up.cpp": '#include "core/queries/queries.hpp"\n',
    "core/plans/good.cpp": '#include "core/tasks/task_transitions.hpp"\n',
    "core/tasks/up.cpp": '#include "core/plans/plan_rules.hpp"\nvoid end_task(context& on) {}\n',
    "core/tasks/hidden_up.hpp": "void end_task(context& on);\nvoid settle(context& on,\n            plan_record& plan = {});\n",
    "core/tasks/task_hooks.hpp": "void on_member_ended(context& on);\n",
    "core/state/up.cpp": '#include "core/machine/machine.hpp"\n',
    "core/queries/good.cpp": '#include "core/tables/keys.hpp"\n',
    "core/unknown/across.cpp": '#include "core/tables/keys.hpp"\n',
    "client/server.cpp": '#include "actors/ledger.hpp"\n#include "core/machine.hpp"\n',
    "tests/good.cpp": '#include "core/machine.hpp"\n#include <chrono>\n',
}

EXPECTED = {
    "core/clock.cpp:2: core/ has no clock and no random source",
    "core/thread.cpp:1: core/ must not include thread",
    "core/caf.cpp:1: core/ must not include caf/actor.hpp",
    "core/up.cpp:1: core/ may not see persistence/store.hpp",
    "core/expr/impure.cpp:1: core/expr/ may not see core/machine.hpp",
    "core/expr/impure.cpp:2: core/expr/ must not include regex",
    "core/expr/impure.cpp:3: core/expr/ has no clock and no random source",
    "core/expr/regex/up.cpp:1: core/expr/regex/ may not see core/expr/language/parser.hpp",
    "persistence/sideways.cpp:2: persistence/ may not see metrics/node_probe.hpp",
    "replication/clock.cpp:2: replication/ has no clock and no random source",
    "replication/impure.cpp:1: replication/ must not include thread",
    "replication/impure.cpp:2: replication/ must not include caf/actor.hpp",
    "replication/impure.cpp:3: replication/ may not see persistence/store.hpp",
    "actors/boost.cpp:1: actors/ must not include boost/asio.hpp",
    "actors/raft.cpp:1: actors/ must not include raft.h",
    "metrics/beast.cpp:1: metrics/ must not include boost/beast/http.hpp",
    "metrics/sideways.cpp:2: metrics/ may not see persistence/store.hpp",
    "actors/lmdb.cpp:1: actors/ must not include lmdb++.h",
    "actors/concrete.cpp:1: actors/ may not see persistence/lmdb_store.hpp",
    "wire/gate/caf.cpp:1: wire/gate/ must not include caf/actor.hpp",
    "wire/gate/up.cpp:1: wire/gate/ may not see wire/messages/interfaces.hpp",
    "client/openssl.cpp:1: client/ must not include openssl/ssl.h",
    "client/server.cpp:1: client/ may not see actors/ledger.hpp",
    "client/server.cpp:2: client/ may not see core/machine.hpp",
    "apps/hived/peers/server.cpp:1: apps/hived/peers/ may not see actors/replicator/replicator.hpp",
    "core/tables/up.cpp:1: core/tables/ may not see core/queries/queries.hpp",
    "core/tasks/up.cpp:1: core/tasks/ may not see core/plans/plan_rules.hpp",
    "core/tasks/hidden_up.hpp: declares settle, which core/tasks/ does not define; see core/tasks/task_hooks.hpp",
    "core/state/up.cpp:1: core/state/ may not see core/machine/machine.hpp",
    "core/unknown/across.cpp:1: core/unknown/ may not see core/tables/keys.hpp",
}


def main():
    with tempfile.TemporaryDirectory() as folder:
        for name, text in SOURCES.items():
            path = pathlib.Path(folder) / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        done = subprocess.run([sys.executable, sys.argv[1], folder], capture_output=True, text=True)
    found = set(done.stdout.splitlines()[:-1])
    assert found == EXPECTED, f"missing {EXPECTED - found}, unexpected {found - EXPECTED}"
    assert done.returncode == 1, done.returncode


main()
