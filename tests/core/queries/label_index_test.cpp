// Lists, counts and bulk changes that find tasks through the label index.
#include <random>
#include <span>

#include "core/records/label_rows.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

using listed_ids = std::vector<std::uint64_t>;
using label_pairs = std::vector<std::pair<std::string, std::string>>;

struct label_fixture : current_plan_fixture {
  label_fixture() { is_checking = false; }

  static v1::TaskSpec labeled(const label_pairs& labels) {
    v1::TaskSpec made;
    made.set_type("t");
    made.mutable_retry()->set_max_attempts(1);
    for (const auto& [name, value] : labels) {
      v1::Label& label = *made.add_labels();
      label.set_key(name);
      label.set_value(value);
    }
    return made;
  }
  static v1::ListTasksRequest with_labels(const label_pairs& labels) {
    v1::ListTasksRequest request;
    *request.mutable_labels() = labeled(labels).labels();
    return request;
  }
  std::uint64_t add(const v1::TaskSpec& made) { return create_task("task", made); }
  /// Each has the label "order", with its number, and the label "env".
  listed_ids add_orders(int count) {
    listed_ids added;
    for (int i = 0; i < count; ++i) added.push_back(add(labeled({{"env", "prod"}, {"order", std::to_string(i)}})));
    return added;
  }
  void apply_to(std::uint64_t id, v1::Command::BodyCase what) {
    v1::Command command;
    if (what == v1::Command::kCancelTask) command.mutable_cancel_task()->set_task_id(id);
    if (what == v1::Command::kPurgeTask) command.mutable_purge_task()->set_task_id(id);
    if (what == v1::Command::kMoveTask) {
      command.mutable_move_task()->set_task_id(id);
      command.mutable_move_task()->set_queue("other");
      command.mutable_move_task()->set_priority(7);
    }
    apply(std::move(command));
  }

  [[nodiscard]] listed_ids all_pages(const table_reader& from, v1::ListTasksRequest request) const {
    listed_ids found;
    do {
      const auto page = list_tasks(from, request, now);
      REQUIRE(page);
      for (const v1::Task& one : page->tasks()) found.push_back(one.id());
      request.set_page_token(page->next_page_token());
    } while (!request.page_token().empty());
    return found;
  }
  [[nodiscard]] listed_ids find(const label_pairs& labels) const { return all_pages(tables, with_labels(labels)); }
  /// Lists without the request's labels, so without the index, and compares them here.
  [[nodiscard]] listed_ids scan_for(v1::ListTasksRequest request) const {
    const auto wanted = request.labels();
    request.clear_labels();
    listed_ids found = all_pages(tables, request);
    std::erase_if(found, [&](std::uint64_t id) {
      const v1::TaskSpec stored = views::read_spec(tables, id).value();
      return std::ranges::any_of(wanted, [&](const v1::Label& label) {
        return std::ranges::none_of(stored.labels(), [&](const v1::Label& own) {
          return own.key() == label.key() && own.value() == label.value();
        });
      });
    });
    return found;
  }
  /// A copy of the tables whose index leaves no task out for any of its labels.
  [[nodiscard]] memory_tables with_useless_index() const {
    std::set<std::uint64_t> hashes;
    tables.scan(table::task_label, {}, [&](std::string_view at, std::string_view) {
      hashes.insert(read_u64(at, 0));
      return true;
    });
    memory_tables copy = tables.inner;
    tables.scan(table::task_status, {}, [&](std::string_view at, std::string_view) {
      for (const std::uint64_t hash : hashes) copy.put(table::task_label, key{}.u64(hash).u64(read_u64(at, 0)), {});
      return true;
    });
    return copy;
  }
  /// The counts and the error groups.
  [[nodiscard]] std::string figures(const table_reader& from, v1::ListTasksRequest request) const {
    request.set_with_counts(true);
    request.set_with_error_groups(true);
    v1::ListTasksResponse page = list_tasks(from, request, now).value();
    page.clear_tasks();
    page.clear_next_page_token();
    return page.ShortDebugString();
  }
};

/// Tasks, arrays and plans with common and rare labels, in many states.
class labeled_history : public label_fixture {
 public:
  explicit labeled_history(unsigned seed) : random_(seed) {
    for (int round = 0; round < 400; ++round) act();
    tick_all();
    expect_consistent();
  }

  v1::ListTasksRequest some_request() {
    v1::ListTasksRequest request = with_labels(some_labels());
    request.set_newest_first(pick(2) == 0);
    request.set_limit(1 + pick(60));
    for (unsigned i = pick(3); i > 0; --i)
      request.add_states(std::array{v1::TASK_STATE_QUEUED, v1::TASK_STATE_QUEUED, v1::TASK_STATE_LEASED,
                                    v1::TASK_STATE_COMPLETED, v1::TASK_STATE_FAILED}[pick(5)]);
    if (pick(8) == 0) request.set_worker_id(worker.id());
    if (pick(8) == 0) request.set_label_contains("1");
    if (pick(8) == 0) request.mutable_caller()->mutable_scope()->add_queues("other");
    if (pick(8) == 0 && tables.get(table::plan, key{}.u64(plan))) request.set_plan_id(plan);
    return request;
  }

 private:
  unsigned pick(std::size_t count) { return static_cast<unsigned>(random_() % count); }
  label_pairs some_labels() {
    label_pairs labels;
    if (pick(4) != 0) labels.emplace_back("env", "prod");
    if (pick(3) == 0) labels.emplace_back("order", std::string(250, 'x') + std::to_string(pick(20)));
    if (pick(2) == 0) labels.emplace_back("team", std::to_string(pick(3)));
    return labels;
  }
  v1::TaskSpec some_spec() {
    v1::TaskSpec made = labeled(some_labels());
    made.set_priority(static_cast<std::int32_t>(pick(3)));
    if (pick(5) == 0) fan_out(made, 1 + pick(6), 6);
    return made;
  }
  void add_plan() {
    v1::PlanDocument made = document({{"a"}, {"b"}, {"c", {"a"}}});
    for (auto& one : *made.mutable_steps()) {
      *one.mutable_task() = some_spec();
      if (one.task().has_fan_out() && pick(2) == 0) one.mutable_task()->set_title("${{ item }}");
    }
    *made.mutable_labels() = labeled(some_labels()).labels();
    made_.push_back(create(std::move(made)));
  }
  void work() {
    lease(1 + pick(5));
    for (const auto& assignment : std::vector{out.assignments}) {
      v1::TaskReport said;
      said.set_task_id(assignment.message.task_id());
      said.set_attempt(assignment.message.attempt());
      if (pick(6) == 0) continue;
      if (pick(4) == 0) {
        said.mutable_failed()->set_message("boom");
      } else {
        said.mutable_completed();
      }
      say(said);
    }
  }
  void act() {
    made_.push_back(add(some_spec()));
    if (pick(10) == 0) add_plan();
    if (pick(3) == 0) work();
    const std::array changes{v1::Command::kCancelTask, v1::Command::kPurgeTask, v1::Command::kMoveTask};
    if (pick(2) == 0) apply_to(made_[pick(made_.size())], changes[pick(3)]);
    if (pick(5) == 0) tick();
    if (pick(50) == 0) expect_consistent();
  }

  std::mt19937 random_;
  listed_ids made_;
};

}  // namespace

TEST_CASE("the label index gives the same tasks, order, counts and error groups as a scan") {
  labeled_history on{GENERATE(1U, 2U)};
  const memory_tables scanned = on.with_useless_index();
  std::size_t found = 0;
  for (int i = 0; i < 150; ++i) {
    const v1::ListTasksRequest request = on.some_request();
    INFO(request.ShortDebugString());
    const listed_ids expected = on.scan_for(request);
    REQUIRE(on.all_pages(on.tables, request) == expected);
    REQUIRE(on.figures(on.tables, request) == on.figures(scanned, request));
    found += expected.size();
  }
  CHECK(found > 2'000);
}

TEST_CASE_METHOD(label_fixture, "a lookup by a rare label reads few rows, however many tasks there are") {
  const listed_ids orders = add_orders(5'000);
  v1::ListTasksRequest request = with_labels({{"env", "prod"}, {"order", "2500"}});
  for (const bool is_queue_order : {false, true}) {
    if (is_queue_order) request.add_states(v1::TASK_STATE_QUEUED);
    for (const bool newest_first : {false, true}) {
      request.set_newest_first(newest_first && !is_queue_order);
      request.set_with_counts(true);
      tables.reset();
      const auto page = list_tasks(tables, request, now);
      CHECK(tables.reads < 1'500);
      REQUIRE(page->tasks_size() == 1);
      CHECK(page->tasks(0).id() == orders[2'500]);
      CHECK(page->counts().total() == 1);
      CHECK(page->next_page_token().empty());
    }
  }

  v1::BulkChange change;
  change.set_action(v1::BulkChange::ACTION_CANCEL);
  *change.mutable_filter() = with_labels({{"order", "4000"}});
  const v1::BulkChange done = run_bulk(change);
  CHECK(done.changed() == 1);
  CHECK(done.looked_at() == 1);
  CHECK(task(orders[4'000]).state() == v1::TASK_STATE_CANCELED);
  *change.mutable_filter() = with_labels({{"env", "prod"}});
  CHECK(run_bulk(change).changed() == 4'999);
}

TEST_CASE_METHOD(label_fixture, "the items of an array share one index row for each label, until they are purged") {
  v1::TaskSpec made = labeled({{"batch", "7"}});
  fan_out(made, 200, 0);
  const std::uint64_t array = add(made);
  run_all();
  CHECK(tables.size(table::task_label) == 2);
  CHECK(find({{"batch", "7"}}).size() == 201);
  apply_to(array, v1::Command::kPurgeTask);
  tick_all();
  CHECK(tables.size(table::task_label) == 0);
}

TEST_CASE_METHOD(label_fixture, "the checker finds a missing row of the label index, and one without a label") {
  const std::uint64_t id = add(labeled({{"order", "1"}}));
  rules.flush(tables);
  tables.erase(table::task_label, *task_label_rows(labeled({{"order", "1"}}).labels(), id).begin());
  tables.put(table::task_label, *task_label_rows(labeled({{"order", "2"}}).labels(), id).begin(), {});
  const v1::CheckResponse found = check(tables.inner);
  REQUIRE(found.violations_size() == 2);
  CHECK_THAT(found.violations(0), Catch::Contains("is not a label of its task or array"));
  CHECK_THAT(found.violations(1), Catch::Contains("a label is missing in the index"));
}
