#include "tests/mixed_plans/history.hpp"

#include <exception>

#include "core/records/interrupted_holder.hpp"
#include "tests/mixed_plans/checks/canary.hpp"
#include "tests/mixed_plans/checks/feature_count.hpp"
#include "tests/mixed_plans/checks/file_checks.hpp"
#include "tests/mixed_plans/checks/table_checks.hpp"
#include "tests/mixed_plans/checks/wait_checks.hpp"

namespace hive::test::mixed {
namespace {

class history {
 public:
  explicit history(world& on) : on_(on), files_(on), workers_(on), canary_(on), operator_(on) {}

  void run() {
    act_at_random();
    finish_all_work();
    purge_everything();
  }

 private:
  void act_at_random() {
    dice& random = on_.random;
    const int turns = random.one_of({30, 100, 250});
    const auto calm = random.one_of<std::uint64_t>({4, 8, 24});
    operator_.submit();
    canary_.release();
    for (int turn = 0; turn < turns; ++turn) {
      if (calm == 8 && turn % 13 == 5) on_.node.set_space_short(!on_.node.is_space_short());
      if (random.is_one_in(calm)) operator_.interfere();
      if (random.is_one_in(50)) operator_.submit();
      take_turn();
      canary_.check();
      if (random.is_one_in(15)) check_tables(on_.node);
    }
    check_everything();
    if (on_.node.is_space_short() && random.is_one_in(2))
      on_.node.set_space_short(false);  // otherwise all work must end without more space
  }

  void take_turn() {
    dice& random = on_.random;
    const std::uint64_t choice = random.below(100);
    if (choice < 25) return workers_.offer_one();
    if (choice < 65) return workers_.report_one();
    if (choice < 80) return on_.node.tick(random.one_of({1U, 2U, 1'000U}));
    if (choice < 93) return on_.node.pass(random.one_of({1, 5, 30, 300, 3'000}));
    if (choice < 95) return on_.node.restart();
    if (choice < 96) return canary_.release();
    if (choice < 97) return on_.store.remove_trash();
    if (choice < 99 && random.wants("crash", 2)) return workers_.crash_one();
    if (choice == 99 && random.wants("long pause", 2)) pass_a_day();
  }

  void pass_a_day() {
    on_.node.note("a day passes");
    on_.node.pass(day_ms + minute_ms);
    on_.store.remove_trash();
  }

  void check_everything() {
    check_tables(on_.node);
    check_queries(on_.node);
    files_.check_readable();
    count_features(on_);
  }

  void finish_all_work() {
    on_.node.note("the random actions end");
    run_until_quiet(on_, workers_);
    if (on_.random.is_one_in(2)) {
      pass_a_day();
      run_until_quiet(on_, workers_);
    }
    while (provide_what_explain_names(on_, workers_, operator_)) run_until_quiet(on_, workers_);
    canary_.release();
    canary_.finish();
    check_everything();
    on_.node.compare_members();
  }

  /// Purges some of the tasks and lets their files expire, so that the others must hold what they share.
  void purge_everything() {
    workers_.deregister();
    for (const auto& [id, status] : on_.node.tasks()) {
      const bool is_outermost = status.plan_id() == 0 && !status.is_sub_plan();
      const bool never_expires = core::is_kept_for_key(on_.node.tables(), task_id{id}, status);
      if (is_outermost && (on_.random.is_one_in(2) || never_expires)) operator_.purge(id);
    }
    operator_.delete_definitions();
    pass_a_day();
    check_tables(on_.node);
    files_.check_readable();
    on_.node.note("the retention of everything else passes");
    on_.node.pass(60 * day_ms);
    on_.store.remove_trash();
    check_tables(on_.node);
    check_nothing_is_left(on_);
    on_.node.compare_members();
  }

  world& on_;
  file_checks files_;
  simulated_workers workers_;
  canary canary_;
  simulated_operator operator_;
};

}  // namespace

history_result run_history(std::uint64_t seed) {
  history_result result;
  try {
    world on{seed, result.log};
    on.materials.has_external_inputs = seed % 4 == 0;
    history{on}.run();
  } catch (const check_failure& failure) {
    result.failure = failure.what();
  } catch (const std::exception& thrown) {
    result.failure = std::string{"an exception would have stopped the node or a query: "} + thrown.what();
  }
  return result;
}

}  // namespace hive::test::mixed
