#include "core/webhooks/webhooks.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include "core/queries/queries.hpp"
#include "core/records/event_numbering.hpp"
#include "core/state/apply_sets.hpp"
#include "core/validation/apply_set_name.hpp"
#include "core/validation/text_rules.hpp"
#include "core/webhooks/webhook_url.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t webhooks_max = 100;
constexpr std::size_t url_bytes_max = 2048;
constexpr std::size_t secret_bytes_max = 256;
constexpr std::size_t error_bytes_max = 256;
constexpr int posts_kept = 20;
constexpr std::int64_t pause_ms_min = 1'000;
constexpr std::int64_t pause_ms_max = 600'000;
constexpr std::int64_t retry_after_ms_max = 3'600'000;
constexpr std::int64_t patience_ms = 3LL * 24 * 3600 * 1000;
constexpr std::uint32_t status_gone = 410;
constexpr std::uint32_t refusals_max = 8;

bool is_taken(const v1::WebhookPost& post) { return post.status() >= 200 && post.status() < 300; }

/// Whoever is there does not want these events; to ask again will hardly help.
bool is_refused(const v1::WebhookPost& post) {
  constexpr std::array later{408U, 425U, 429U};
  return post.status() >= 400 && post.status() < 500 &&
         std::find(later.begin(), later.end(), post.status()) == later.end();
}

std::optional<v1::Webhook> find_webhook(const context& on, const std::string& name) {
  v1::Webhook webhook;
  if (name.empty() || !read_message(on.tables, table::webhook, name, webhook)) return std::nullopt;
  return webhook;
}

v1::Outcome no_such_webhook(const std::string& name) {
  return refuse(errc::not_found, "there is no webhook " + in_quotes(name), "name");
}

void emit_webhook(context& on, event_name name, const v1::Webhook& webhook, const stored_text& message = {}) {
  v1::Event event;
  event.mutable_webhook()->set_name(std::string{event_text(name)});
  event.mutable_webhook()->set_webhook_name(webhook.name());
  set_message(*event.mutable_webhook(), message);
  emit(on, std::move(event));
}

/// Stores it, and answers with it.
v1::Outcome keep(context& on, v1::Webhook&& webhook) {
  put_message(on, table::webhook, webhook.name(), webhook);
  v1::Outcome outcome;
  *outcome.mutable_webhook() = std::move(webhook);
  return outcome;
}

void append(google::protobuf::RepeatedPtrField<v1::WebhookPost>& posts, const v1::WebhookPost& post) {
  if (posts.size() >= posts_kept) posts.DeleteSubrange(0, posts.size() - posts_kept + 1);
  *posts.Add() = post;
}

void begin_anew(v1::Webhook& webhook) {
  webhook.set_failures(0);
  webhook.set_failing_since_unix_ms(0);
  webhook.set_next_try_unix_ms(0);
}

void pause(context& on, v1::Webhook& webhook, const stored_text& why) {
  webhook.set_is_paused(true);
  set_pause_text(webhook, why);
  emit_webhook(on, event_name::webhook_paused, webhook, why);
}

/// The last posts, as far as they are failures of now.
std::uint32_t refusals_in_a_row(const v1::Webhook& webhook) {
  const auto& recent = webhook.recent();
  const auto last = std::find_if_not(recent.rbegin(), recent.rend(), is_refused);
  return std::min(static_cast<std::uint32_t>(std::distance(recent.rbegin(), last)), webhook.failures());
}

/// Moves on to `cursor` without having delivered the post's events.
void give_up(const context& on, v1::Webhook& webhook, const v1::WebhookPost& post, std::uint64_t cursor) {
  append(*webhook.mutable_given_up(), post);
  // Nobody can tell any more which of the purged events the filter would have let through.
  const std::uint64_t purged = event_numbering{on.tables}.count(post.first_seq(), post.last_seq() + 1);
  webhook.set_events_given_up(webhook.events_given_up() + (post.events() != 0 ? post.events() : purged));
  webhook.set_cursor(cursor);
  begin_anew(webhook);
}

void note_failure(context& on, v1::Webhook& webhook, const v1::WebhookPost& post, std::uint64_t cursor) {
  if (webhook.failures() == 0) webhook.set_failing_since_unix_ms(on.now);
  webhook.set_failures(webhook.failures() + 1);
  if (post.status() == status_gone) return pause(on, webhook, hive_text("the receiver answered 410 Gone"));
  if (refusals_in_a_row(webhook) >= refusals_max) return give_up(on, webhook, post, cursor);
  if (on.now - webhook.failing_since_unix_ms() >= patience_ms)
    return pause(on, webhook, hive_text("every delivery failed for three days"));
  std::int64_t pause_ms = pause_ms_min;
  for (std::uint32_t i = 1; i < webhook.failures() && pause_ms < pause_ms_max; ++i) pause_ms *= 2;
  const std::int64_t asked_ms = std::min(post.retry_after_ms(), retry_after_ms_max);
  webhook.set_next_try_unix_ms(due_after(on.now, std::max(std::min(pause_ms, pause_ms_max), asked_ms)));
}

}  // namespace

result<void> check_webhook_url(std::string_view url) {
  const std::size_t host = url.starts_with("https://") ? 8 : url.starts_with("http://") ? 7 : 0;
  if (host == 0 || url.size() == host) return invalid("webhook.url", "must begin with https:// or http:// and a host");
  if (url.size() > url_bytes_max)
    return invalid("webhook.url", "must have at most " + std::to_string(url_bytes_max) + " bytes");
  const bool is_plain = std::all_of(url.begin(), url.end(), [](char letter) { return letter > ' ' && letter < 0x7f; });
  if (!is_plain)
    return invalid("webhook.url", "must be ASCII without spaces; percent-encode other characters, as in %20");
  const std::string_view authority = url.substr(host, url.find_first_of("/?#", host) - host);
  if (authority.find('@') != std::string_view::npos)
    return invalid(
        "webhook.url",
        "must not contain a user name or password, because listings show the URL; verify the signature instead");
  return {};
}

v1::Outcome apply_set_webhook(context& on, const v1::SetWebhook& command) {
  const v1::Webhook& asked = command.webhook();
  if (auto checked = check_name(asked.name(), on.state.limits.name_bytes_max, "webhook.name"); !checked)
    return refuse(checked.failure());
  if (auto checked = check_apply_set(asked.apply_set(), "webhook.apply_set"); !checked)
    return refuse(checked.failure());
  if (auto checked = check_webhook_url(asked.url()); !checked) return refuse(checked.failure());
  if (auto checked = validate_filter(asked.filter()); !checked) return refuse(within("webhook.", checked.failure()));
  if (asked.secret().size() > secret_bytes_max)
    return refuse(invalid("webhook.secret", "must have at most " + std::to_string(secret_bytes_max) + " bytes"));
  auto webhook = find_webhook(on, asked.name());
  if (!webhook) {
    if (asked.secret().empty()) return refuse(invalid("webhook.secret", "is missing"));
    if (on.tables.size(table::webhook) >= webhooks_max)
      return refuse(errc::resource_exhausted,
                    "there are " + std::to_string(webhooks_max) + " webhooks already: delete unused ones first",
                    "webhook.name");
    webhook.emplace();
    webhook->set_name(asked.name());
    webhook->set_created_unix_ms(on.now);
    webhook->set_created_by(std::string{on.by});
    webhook->set_cursor(on.state.meta.next_event - 1);
  }
  webhook->set_url(asked.url());
  webhook->set_apply_set(next_apply_set(asked, *webhook));
  *webhook->mutable_filter() = asked.filter();
  if (!asked.secret().empty()) webhook->set_secret(asked.secret());
  begin_anew(*webhook);  // what was wrong with the old address does not hold up the new one
  emit_webhook(on, event_name::webhook_set, *webhook);
  return keep(on, *std::move(webhook));
}

v1::Outcome apply_delete_webhook(context& on, const v1::DeleteWebhook& command) {
  auto webhook = find_webhook(on, command.name());
  if (!webhook) return no_such_webhook(command.name());
  on.tables.erase(table::webhook, webhook->name());
  emit_webhook(on, event_name::webhook_deleted, *webhook);
  v1::Outcome outcome;
  *outcome.mutable_webhook() = *std::move(webhook);
  return outcome;
}

v1::Outcome apply_pause_webhook(context& on, const v1::PauseWebhook& command) {
  auto webhook = find_webhook(on, command.name());
  if (!webhook) return no_such_webhook(command.name());
  if (auto checked = check_text(command.message(), on.state.limits.reason_text_bytes_max, "message"); !checked)
    return refuse(checked.failure());
  if (command.is_paused()) {
    if (!webhook->is_paused()) pause(on, *webhook, user_text(command.message()));
    return keep(on, *std::move(webhook));
  }
  if (command.has_after_seq()) {
    if (command.after_seq() >= on.state.meta.next_event)
      return refuse(invalid("after_seq", "is an event that has not happened yet"));
    webhook->set_cursor(command.after_seq());
  }
  webhook->set_is_paused(false);
  set_pause_text(*webhook, {});
  begin_anew(*webhook);
  emit_webhook(on, event_name::webhook_resumed, *webhook);
  return keep(on, *std::move(webhook));
}

v1::Outcome apply_note_post(context& on, const v1::NotePost& command) {
  auto webhook = find_webhook(on, command.name());
  if (!webhook) return no_such_webhook(command.name());
  if (webhook->cursor() != command.from_cursor())
    return refuse(errc::failed_precondition, "the webhook has moved to event " + std::to_string(webhook->cursor()));
  if (command.cursor() < command.from_cursor() || command.cursor() >= on.state.meta.next_event)
    return refuse(invalid("cursor", "must be between from_cursor and the newest event"));
  if (!command.has_post()) {
    webhook->set_cursor(command.cursor());
    return keep(on, *std::move(webhook));
  }
  v1::WebhookPost post = command.post();
  post.set_time_unix_ms(on.now);
  post.set_error(std::string{cut_text(post.error(), error_bytes_max)});
  append(*webhook->mutable_recent(), post);
  if (command.is_lost()) {
    give_up(on, *webhook, post, command.cursor());
  } else if (is_taken(post)) {
    webhook->set_cursor(command.cursor());
    webhook->set_events_delivered(webhook->events_delivered() + post.events());
    begin_anew(*webhook);
  } else {
    note_failure(on, *webhook, post, command.cursor());
  }
  return keep(on, *std::move(webhook));
}

}  // namespace hive::core
