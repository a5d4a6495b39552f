#include "apps/hivectl/journal/asked_entries.hpp"

#include <algorithm>
#include <chrono>

#include "apps/hivectl/output/terminal_text.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"

namespace hive::hivectl {
namespace {

constexpr std::int64_t asked_poll_ms = 1'000;

int print_asked(session& context, task_id id, const v1::JournalPage& page) {
  const v1::JournalEntry& entry = page.entries(0);
  if (!context.out.is_table()) return print_data(context, entry);
  // Scripts may read the line of any other run, which can always be answered by name.
  const bool shows_id = page.is_guarded() && !entry.id().empty();
  const std::string asked = shows_id ? "approval " + entry.id() : core::describe_key(entry.key());
  context.out.print_line(to_string(id) + "  asks for " + one_line(asked) +
                         (entry.prompt().empty() ? "" : ": " + one_line(entry.prompt())));
  return 0;
}

}  // namespace

int wait_until_asked(session& context, client& connection, task_id id, const std::string& name, std::int64_t limit_ms) {
  using std::chrono::steady_clock;
  const auto start = steady_clock::now();
  const auto left_ms = [&]() -> std::int64_t {
    if (limit_ms == 0) return asked_poll_ms;
    return limit_ms - std::chrono::duration_cast<std::chrono::milliseconds>(steady_clock::now() - start).count();
  };
  const std::string wanted = name.empty() ? "an approval or signal" : "'" + one_line(name) + "'";
  v1::GetJournalRequest request;
  request.set_task_id(id.value);
  request.set_only_asked(true);
  request.set_name(name);
  do {
    request.set_wait_ms(std::clamp<std::int64_t>(left_ms(), 0, asked_poll_ms));
    const auto page = connection.journal(request);
    if (!page) return fail(context, page.failure());
    if (!page->journal().entries().empty()) return print_asked(context, id, page->journal());
    if (core::views::is_final_state(page->state())) {
      const std::string end = to_string(id) + " is " + core::views::name_of(page->state());
      fail(error{errc::failed_precondition, end + ", and will not ask for " + wanted, {}},
           "see what it did: hivectl task journal " + to_string(id));
      return exit_not_completed;
    }
  } while (left_ms() > 0);
  return fail(error{errc::deadline_exceeded, to_string(id) + " has not asked for " + wanted + " yet", "--for"},
              "wait longer with --for, or see what it waits for: hivectl task explain " + to_string(id));
}

}  // namespace hive::hivectl
