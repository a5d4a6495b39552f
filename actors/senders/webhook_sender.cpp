#include "actors/senders/webhook_sender.hpp"

#include <chrono>
#include <utility>
#include <vector>

#include <caf/send.hpp>

#include "actors/front/front_actor.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/restore_hold.hpp"
#include "core/records/record_reader.hpp"

namespace hive {
namespace {

constexpr std::uint32_t events_max = 100;
constexpr std::uint32_t successes_before_growth = 10;
constexpr std::uint32_t status_too_large = 413;
constexpr std::chrono::milliseconds look_interval{200};
/// The cursor of a webhook that nothing passes is written down so often.
constexpr std::chrono::seconds silent_max{30};

std::vector<v1::Webhook> read_webhooks(const core::table_reader& tables) {
  std::vector<v1::Webhook> all;
  tables.scan(core::table::webhook, {}, [&](std::string_view, std::string_view value) {
    v1::Webhook& webhook = all.emplace_back();
    if (!webhook.ParseFromArray(value.data(), static_cast<int>(value.size()))) all.pop_back();  // the check tells of it
    return true;
  });
  return all;
}

/// The last event before those that the log still has.
std::uint64_t last_purged(const core::table_reader& tables) {
  v1::ReadEventsRequest request;
  request.set_limit(1);
  const auto page = core::read_events(tables, request);
  return page->events().empty() ? page->last_seq() : page->events(0).seq() - 1;
}

/// What is gone from the log cannot be posted any more. None up to `seen` passed the filter.
v1::NotePost lose_purged(const v1::Webhook& webhook, std::uint64_t seen, const core::table_reader& tables) {
  v1::NotePost note;
  note.set_name(webhook.name());
  note.set_from_cursor(webhook.cursor());
  note.set_cursor(last_purged(tables));
  note.set_is_lost(true);
  v1::WebhookPost& post = *note.mutable_post();
  post.set_first_seq(seen + 1);
  post.set_last_seq(note.cursor());
  post.set_error("these events were purged before they could be posted");
  return note;
}

}  // namespace

void webhook_sender_state::on_tick() {
  self->delayed_send(self, look_interval, caf::tick_atom::value);  // first: whatever is thrown here
  if (!context->poster || !leadership_of(*context).is_leader()) return;
  const auto tables = context->store->read();
  if (core::is_paused_by_restore(*tables)) return;
  const std::int64_t now = log_now_unix_ms(*context);
  const auto webhooks = read_webhooks(*tables);
  if (looked_at.size() > webhooks.size()) {  // one was deleted
    looked_at.clear();
    batch_limits.clear();
  }
  for (const v1::Webhook& webhook : webhooks) {
    const bool is_due = !webhook.is_paused() && webhook.next_try_unix_ms() <= now;
    if (is_due && !under_way.contains(webhook.name())) serve(webhook, *tables);
  }
}

void webhook_sender_state::serve(const v1::Webhook& webhook, const core::table_reader& tables) {
  const auto now = std::chrono::steady_clock::now();
  look& last = looked_at[webhook.name()];
  if (last.cursor != webhook.cursor()) last = {webhook.cursor(), webhook.cursor(), now};
  v1::ReadEventsRequest request;
  *request.mutable_filter() = webhook.filter();
  request.set_after_seq(last.seen);
  const auto limit = batch_limits.find(webhook.name());
  request.set_limit(limit == batch_limits.end() ? events_max : limit->second.events);
  const auto page = core::read_events(tables, request);
  if (!page) {
    if (page.failure().code == errc::failed_precondition) return put_down(lose_purged(webhook, last.seen, tables));
    config::logger(name)->warn("a webhook cannot read events name=\"{}\": {}", webhook.name(),
                               to_string(page.failure()));
    return;
  }
  v1::NotePost note;
  note.set_name(webhook.name());
  note.set_from_cursor(webhook.cursor());
  note.set_cursor(page->cursor());
  if (page->events().empty()) {
    last.seen = page->cursor();
    if (last.seen > webhook.cursor() && now - last.since >= silent_max) put_down(std::move(note));
    return;
  }
  v1::WebhookPost& post = *note.mutable_post();
  post.set_first_seq(page->events(0).seq());
  post.set_last_seq(page->events(page->events_size() - 1).seq());
  post.set_events(static_cast<std::uint32_t>(page->events_size()));
  under_way.insert(webhook.name());
  context->poster->post_events(
      webhook, {page->events().begin(), page->events().end()},
      [me = caf::actor_cast<webhook_sender_actor>(self), note = std::move(note)](const poster::answer& answer) mutable {
        v1::WebhookPost& done = *note.mutable_post();
        done.set_status(answer.status);
        done.set_error(answer.error);
        done.set_took_ms(answer.took.count());
        done.set_retry_after_ms(answer.retry_after.count());
        caf::anon_send(me, webhook_answer{std::move(note)});
      });
}

bool webhook_sender_state::adjust_batch(const v1::NotePost& note) {
  const v1::WebhookPost& post = note.post();
  if (post.status() == status_too_large && post.events() > 1) {
    batch_limits[note.name()] = {post.events() / 2, 0};
    return true;
  }
  const auto found = batch_limits.find(note.name());
  if (found == batch_limits.end() || post.status() / 100 != 2) return false;
  batch_limit& limit = found->second;
  if (++limit.successes == successes_before_growth) limit = {2 * limit.events, 0};
  if (limit.events >= events_max) batch_limits.erase(found);
  return false;
}

void webhook_sender_state::on_answer(v1::NotePost note) {
  if (adjust_batch(note)) {  // not a failure: the next look posts the first half
    under_way.erase(note.name());
    return;
  }
  const v1::WebhookPost& post = note.post();
  if (post.status() < 200 || post.status() >= 300)
    config::logger(name)->warn("a webhook was not taken name=\"{}\" first_event={} last_event={} status={}: {}",
                               note.name(), post.first_seq(), post.last_seq(), post.status(), post.error());
  put_down(std::move(note));
}

void webhook_sender_state::put_down(v1::NotePost note) {
  const std::string webhook = note.name();
  under_way.insert(webhook);
  auto request = std::make_shared<ledger_request>();
  request->commands.emplace_back().mutable_note_post()->Swap(&note);
  when_answered(
      self, self->request(writer, caf::infinite, std::move(request)),
      [this, webhook](ledger_reply_ptr& reply) {
        under_way.erase(webhook);
        const v1::Outcome& outcome = reply->outcomes.front();
        const bool goes_on = is_ok(outcome.status()) && !outcome.webhook().is_paused() &&
                             outcome.webhook().next_try_unix_ms() == 0 && !context->is_stopping;
        if (goes_on) serve(outcome.webhook(), *context->store->read());  // what is left does not wait for a look
      },
      [this, webhook](caf::error&) { under_way.erase(webhook); });  // another node leads, or the disk is full
}

webhook_sender_actor::behavior_type webhook_sender(webhook_sender_actor::stateful_pointer<webhook_sender_state> self,
                                                   service_context_ptr context, ledger_actor writer) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.writer = std::move(writer);
  self->delayed_send(self, look_interval, caf::tick_atom::value);
  return {
      guarded(self, [&state](webhook_answer& answer) { state.on_answer(std::move(answer.note)); }),
      guarded(self, [&state](caf::tick_atom) { state.on_tick(); }),
  };
}

}  // namespace hive
