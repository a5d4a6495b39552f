#include <cstdint>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "apps/hivectl/session.hpp"
#include "base/text.hpp"
#include "core/queries/webhook_views.hpp"

namespace hive::hivectl {
namespace {

struct webhook_options {
  std::string name;
  std::string url;
  std::vector<std::string> events;
  std::vector<std::string> types;
  std::vector<std::string> subjects;
  std::string secret;
  std::string message;
  std::string after;
};

/// A webhook whose filter looks misspelled is not shown as plainly active.
std::string state_of(const v1::Webhook& webhook) {
  return core::webhook_state(webhook) + (webhook.warnings().empty() ? "" : " (check --event)");
}

std::string outcome_of(const v1::WebhookPost& post) {
  return post.status() == 0 ? "no response: " + post.error() : "status " + std::to_string(post.status());
}

void warn_of_filter(const v1::Webhook& webhook) {
  for (const std::string& warning : webhook.warnings()) std::cerr << "warning: " << warning << "\n";
}

/// "200 in 12ms", "no answer: Connection refused".
std::string describe(const v1::WebhookPost& post) {
  // Purged events are not counted, because nobody knows which of them would have passed the filter.
  const bool is_uncounted = post.events() == 0 && post.last_seq() != 0;
  return (is_uncounted ? "events" : plural(post.events(), "event")) + " from " + std::to_string(post.first_seq()) +
         " to " + std::to_string(post.last_seq()) + ": " + outcome_of(post);
}

int print(const session& context, const result<v1::Webhook>& changed, const std::string& line) {
  if (!changed) return fail(context, changed.failure());
  return print_outcome(context, *changed, line);
}

int create(session& context, const webhook_options& told) {
  v1::Webhook webhook;
  webhook.set_name(told.name);
  webhook.set_url(told.url);
  webhook.set_secret(told.secret);
  for (const std::string& name : told.events) webhook.mutable_filter()->add_names(name);
  for (const std::string& type : told.types) webhook.mutable_filter()->add_task_types(type);
  for (const std::string& subject : told.subjects) webhook.mutable_filter()->add_subjects(subject);
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto made = connection->set_webhook(std::move(webhook));
  if (!made) return fail(context, made.failure());
  warn_of_filter(*made);
  const std::string secret = made->secret().empty() ? "its secret is unchanged" : "signed with " + made->secret();
  return print(context, made, told.name + "  posts to " + told.url + "; " + secret);
}

int send_test(session& context, client& connection, const webhook_options& told) {
  const auto post = connection.test_webhook(told.name);
  if (!post) return fail(context, post.failure());
  if (!context.out.is_table()) context.out.print(*post);
  if (post->status() / 100 != 2)
    return fail({errc::failed_precondition, "the receiver did not accept the test event: " + outcome_of(*post), {}},
                "check the receiver, and the URL in hivectl webhook show " + told.name);
  if (context.out.is_table())
    context.out.print_line(told.name + "  " + outcome_of(*post) + " in " + std::to_string(post->took_ms()) + " ms");
  return 0;
}

int list(session& context, client& connection, const webhook_options& /*told*/) {
  const auto all = connection.list_webhooks();
  if (!all) return fail(context, all.failure());
  if (!context.out.is_table()) return print_data(context, all->webhooks());
  table rows{{"NAME", "STATE", "DELIVERED", "GIVEN UP", "CURSOR", "URL"}, {}};
  for (const v1::Webhook& one : all->webhooks())
    rows.rows.push_back({one.name(), state_of(one), std::to_string(one.events_delivered()),
                         std::to_string(one.events_given_up()), std::to_string(one.cursor()), one.url()});
  context.out.print(rows);
  return 0;
}

int show(session& context, client& connection, const std::string& name) {
  const auto found = connection.list_webhooks(name);
  if (!found) return fail(context, found.failure());
  const v1::Webhook& one = found->webhooks(0);
  if (!context.out.is_table()) return print_data(context, one);
  context.out.print_fields(
      {{"name", one.name()},
       {"url", one.url()},
       {"state", state_of(one)},
       {"why", one.pause_text()},
       {"delivered", std::to_string(one.events_delivered()) + " events, up to " + std::to_string(one.cursor())},
       {"given up", one.events_given_up() == 0 ? "" : plural(one.events_given_up(), "event")},
       {"failing", one.failures() == 0 ? ""
                                       : "since " + short_time(one.failing_since_unix_ms()) + ", " +
                                             std::to_string(one.failures()) + " times"},
       {"next try", one.next_try_unix_ms() == 0 ? "" : short_time(one.next_try_unix_ms())},
       {"by", one.created_by()}});
  warn_of_filter(one);
  const auto print_posts = [&](const char* heading, const auto& posts) {
    if (posts.empty()) return;
    context.out.print_line(std::string{"\n"} + heading);
    for (const v1::WebhookPost& post : posts)
      context.out.print_line("  " + short_time(post.time_unix_ms()) + "  " + describe(post));
  };
  print_posts("ABANDONED DELIVERIES (to resend: hivectl webhook resume NAME --after EVENT)", one.given_up());
  print_posts("RECENT DELIVERIES", one.recent());
  return 0;
}

int resume(session& context, const webhook_options& told) {
  std::optional<event_seq> after;
  if (!told.after.empty()) {
    const auto seq = parse_number<std::uint64_t>(told.after.substr(told.after.starts_with('e') ? 1 : 0));
    if (!seq) return fail_usage("--after must be an event number", "hivectl webhook show " + told.name);
    after = event_seq{*seq};
  }
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  return print(context, connection->resume_webhook(told.name, after), told.name + "  resumed");
}

}  // namespace

void add_webhook_commands(CLI::App& app, session& context) {
  auto* webhooks = app.add_subcommand(
      "webhook", "Manage webhooks, which post events to a URL in order, with signatures and retries.");
  webhooks->require_subcommand(1);
  const auto add = [&](const char* name, const char* help, auto action, bool is_about_one = true) {
    auto* command = webhooks->add_subcommand(name, help);
    auto told = std::make_shared<webhook_options>();
    if (is_about_one) command->add_option("name", told->name, "Webhook name")->required();
    on_chosen(*command, context, action, told);
    return std::pair{command, told};
  };
  const auto [making, made] = add("create", "Create a webhook, or update the one with this name.", create);
  making->add_option("url", made->url, "URL to post events to")->required();
  making
      ->add_option("--event", made->events,
                   "Only events with this name, such as plan.* or task.failed; repeatable (default: all)")
      ->allow_extra_args(false);
  making->add_option("--type", made->types, "Only events of tasks of this type; repeatable")->allow_extra_args(false);
  making->add_option("--subject", made->subjects, "Only published events with this subject; repeatable")
      ->allow_extra_args(false);
  making->add_option("--secret", made->secret, "Signing secret (default: keep the current one, or generate one)");
  add("list", "List webhooks with their delivery progress.", list, false);
  add("show", "Show a webhook with its recent and abandoned deliveries.",
      [](session& on, client& connection, const webhook_options& told) { return show(on, connection, told.name); });
  add("test", "Post a test event, and fail unless the receiver accepts it.", send_test);
  const auto [pausing, paused] =
      add("pause", "Pause a webhook. Its events are delivered after it is resumed.",
          [](session& on, client& connection, const webhook_options& told) {
            return print(on, connection.pause_webhook(told.name, told.message), told.name + "  paused");
          });
  pausing->add_option("--message", paused->message, "Reason, shown with the webhook");
  const auto [resuming, resumed] = add("resume", "Resume a webhook, optionally from an earlier event.", resume);
  resuming->add_option("--after", resumed->after, "Deliver the events after this event number (see webhook show)");
  add("delete", "Delete a webhook.", [](session& on, client& connection, const webhook_options& told) {
    return print(on, connection.delete_webhook(told.name), told.name + "  deleted");
  });
}

}  // namespace hive::hivectl
