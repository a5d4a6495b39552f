#pragma once

#include "tests/mixed_plans/simulation/simulated_operator.hpp"
#include "tests/mixed_plans/simulation/simulated_workers.hpp"

namespace hive::test::mixed {

/// Lets the workers and timers do all that they can, until nothing has happened for longer than any generated wait.
void run_until_quiet(world& on, simulated_workers& workers);

/// Call when all is quiet. Gives the unfinished tasks what `explain` says that they wait for, such as an approval, a
/// signal, a resume or a worker. Returns false if every task has ended. Throws check_failure if some are unfinished,
/// but no explanation names anything that an operator can provide.
bool provide_what_explain_names(world& on, simulated_workers& workers, simulated_operator& person);

}  // namespace hive::test::mixed
