// What all kinds of messages share: news for waiting readers, file holds and the checker.
#include <catch2/catch.hpp>
#include <string>
#include <utility>
#include <vector>

#include "base/file_tree.hpp"
#include "core/records/file_rows.hpp"
#include "tests/core/messages/messages_fixture.hpp"

namespace hive::core {
namespace {

struct message_rows_fixture : messages_fixture {
  static constexpr std::int64_t upload_hold_ms = 1'000;

  /// Stores a folder with one empty file of this name, and returns its JSON.
  std::string upload(const std::string& name) {
    v1::Command command;
    command.mutable_change_files()->set_hold_ms(upload_hold_ms);
    v1::TreeEntry& entry = *command.mutable_change_files()->mutable_add_tree()->add_entries();
    entry.set_path(name);
    entry.set_kind(v1::TreeEntry::FILE);
    return to_json_reference(applied(std::move(command)).files().file());
  }
  /// The names of the stored files, sorted, once the holds of uploads have ended.
  entry_texts kept() {
    pass(upload_hold_ms);
    entry_texts names;
    for (const std::string& tree : keys_after(tables.inner, table::file_tree, {}))
      names.push_back(require_listing(tables.inner, tree).entries(0).path());
    std::ranges::sort(names);
    return names;
  }

  /// Fills every table of messages, and returns the rows of one.
  named_values fill(table where) {
    const auto id = ask_key("answered");
    ask_key("waiting");
    sent(id, publishing({{"a", "1"}, {"b", "2"}}, 1, reply_report(id, 1, "7")));
    stream_step(id, "done", {"1", "2"});
    sent(id, emitting("running", {"3"}));
    named_values rows;
    tables.inner.scan(where, "", [&](std::string_view at, std::string_view value) {
      rows.emplace_back(at, value);
      return true;
    });
    REQUIRE_FALSE(rows.empty());
    return rows;
  }
  template <class Damage>
  [[nodiscard]] bool is_noticed(const Damage& damage) const {
    memory_tables copy = tables.inner;
    damage(copy);
    return !check(copy).violations().empty();
  }
};

}  // namespace

TEST_CASE_METHOD(message_rows_fixture, "a command lists the tasks whose readers have something new") {
  const auto bystander = run();
  const auto id = ask_key("first");
  ask_key("second");
  SECTION("a closed entry") { do_step(id, "work"); }
  SECTION("a signal") { applied(keyed("say")); }
  SECTION("a reply") { reply(id, 1, "7"); }
  SECTION("a published value") { sent(id, publishing({{"a", "1"}})); }
  SECTION("a stream item") { sent(id, emitting("talk", {"1"})); }
  SECTION("a restart, which leaves requests unanswered") { sent(id, taking(2, restarting())); }
  SECTION("a rejected request") {
    v1::TaskReport made;
    made.mutable_parked();
    *made.mutable_journal()->mutable_rejected_signal() = signal_named("say");
    sent(id, made);
  }
  SECTION("a failure") { give_up(id); }
  SECTION("a successor") {
    const auto next = finish_after(id, 1);
    CHECK(has_news(next));
  }
  CHECK(has_news(id));
  CHECK_FALSE(has_news(bystander));
}

TEST_CASE_METHOD(message_rows_fixture, "a plain task makes no rows of messages, and no news but its end") {
  const auto id = run(GENERATE(of_type("function"), holder_spec()));
  CHECK(out.news.empty());
  finish(id);
  CHECK(out.news == std::vector{id});
  CHECK_FALSE((task(id).has_keyed() || task(id).has_published() || task(id).has_stream()));
  CHECK(tables.size(table::last_holder) == 0);
}

TEST_CASE_METHOD(message_rows_fixture, "a command lists the unique keys that get another holder") {
  const auto has_key_news = [this] { return std::ranges::count(out.key_news, chat) != 0; };
  const auto first = applied(keyed("say")).id();
  CHECK(has_key_news());
  tell();
  const auto next = finish_after(first, 1);
  CHECK(has_key_news());
  take();
  give_up(next);
  retry_task(next);
  CHECK(has_key_news());
  take();
  finish_after(next, 1);
  create_task("direct", holder_spec());
  CHECK(has_key_news());
}

TEST_CASE_METHOD(message_rows_fixture, "the newest start holds its files, and passes them on with the signals") {
  const auto id = tell();
  applied(starting_with(upload("replaced start"), keyed("say", upload("taken"))));
  applied(starting_with(upload("newest start"), keyed("say", upload("moved"))));
  CHECK(kept() == entry_texts{"moved", "newest start", "taken"});
  const auto next = finish_after(id, 2);
  purge_task(id);
  CHECK(kept() == entry_texts{"moved", "newest start"});
  take();
  finish_after(next, 1);
  purge_task(next);
  CHECK(kept().empty());
}

TEST_CASE_METHOD(message_rows_fixture, "a reply holds its files as long as its key, also after its task is purged") {
  const auto id = ask_key("k");
  reply(id, 1, upload("reply"));
  finish(id);
  purge_task(id);
  CHECK(kept() == entry_texts{"reply"});
  expect_no_message_rows();
  CHECK(kept().empty());
}

TEST_CASE_METHOD(message_rows_fixture, "a published value holds its files until it is replaced or purged") {
  const auto id = run();
  sent(id, publishing({{"a", upload("replaced")}, {"b", upload("removed")}}));
  restart(id);
  CHECK(kept() == entry_texts{"removed", "replaced"});
  sent(id, publishing({{"a", upload("last")}, {"b", "null"}}, 0, completion()));
  CHECK(kept() == entry_texts{"last"});
  purge_task(id);
  CHECK(kept().empty());
}

TEST_CASE_METHOD(message_rows_fixture, "a stream item holds its files as long as it is kept") {
  const auto id = run();
  for (const char* name : {"first", "second", "third"}) {
    restart(id);
    stream_step(id, "talk", {upload(name)});
  }
  CHECK(kept() == entry_texts{"second", "third"});
  finish(id);
  purge_task(id);
  CHECK(kept().empty());
}

TEST_CASE_METHOD(message_rows_fixture, "a step's error fields hold their files") {
  const auto id = run();
  v1::TaskReport made = failed_try(id, "call");
  made.mutable_record()->mutable_step()->set_error_fields(R"({"fields": {"log": )" + upload("log") + "}}");
  sent(id, made);
  CHECK(kept() == entry_texts{"log"});
}

TEST_CASE_METHOD(message_rows_fixture, "the checker notices each row of messages that is missing or damaged") {
  const table where =
      GENERATE(table::sender_key, table::signal_start, table::last_holder, table::published, table::stream);
  for (const auto& row : fill(where)) {
    INFO(table_names.at(static_cast<std::size_t>(where)) << " " << Catch::Detail::stringify(row.first));
    CHECK(is_noticed([&](memory_tables& copy) { copy.erase(where, row.first); }));
    if (!row.second.empty()) CHECK(is_noticed([&](memory_tables& copy) { copy.put(where, row.first, "\xff\xff"); }));
  }
}

TEST_CASE_METHOD(message_rows_fixture, "the checker notices each row of messages that outlives its purge") {
  const table where =
      GENERATE(table::sender_key, table::signal_start, table::last_holder, table::published, table::stream);
  const named_values rows = fill(where);
  raise_error(read_reply(0, "waiting")->task_id());
  expect_no_message_rows();
  for (const auto& row : rows) {
    INFO(table_names.at(static_cast<std::size_t>(where)) << " " << Catch::Detail::stringify(row.first));
    CHECK(is_noticed([&](memory_tables& copy) { copy.put(where, row.first, row.second); }));
  }
  CHECK(is_noticed([&](memory_tables& copy) { copy.put(where, "x", "y"); }));
}

TEST_CASE_METHOD(message_rows_fixture, "the checker compares a task's summaries with its rows") {
  fill(table::stream);
  const auto id = read_reply(0, "waiting")->task_id();
  const auto notices = [&](void (*change)(v1::TaskStatus&)) {
    v1::TaskStatus status = task(id);
    change(status);
    return is_noticed(
        [&](memory_tables& copy) { copy.put(table::task_status, key{}.u64(id), status.SerializeAsString()); });
  };
  CHECK_FALSE(notices([](v1::TaskStatus&) {}));
  CHECK(notices([](v1::TaskStatus& status) { status.mutable_published()->set_names(3); }));
  CHECK(notices([](v1::TaskStatus& status) { status.mutable_published()->set_bytes(5); }));
  CHECK(notices([](v1::TaskStatus& status) { status.clear_published(); }));
  CHECK(notices([](v1::TaskStatus& status) { status.mutable_stream()->set_items(2); }));
  CHECK(notices([](v1::TaskStatus& status) { status.mutable_stream()->set_items(4); }));
  CHECK(notices([](v1::TaskStatus& status) { status.mutable_stream()->set_open_tries(0); }));
  CHECK(notices([](v1::TaskStatus& status) { status.clear_stream(); }));
}

}  // namespace hive::core
