#include "actors/node/node.hpp"

#include <algorithm>

#include "actors/context/storage_watch.hpp"
#include "actors/front/basp_bridge.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/node/notices.hpp"
#include "core/checker/check.hpp"
#include "core/explain/hung_attempts.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/restore_hold.hpp"
#include "core/queries/webhook_views.hpp"
#include "core/records/cluster_id.hpp"
#include "core/records/file_rows.hpp"
#include "core/views/type_counts.hpp"
#include "metrics/activity.hpp"

namespace hive {
namespace {

constexpr auto check_time_max = std::chrono::minutes(10);

using checker_actor = caf::typed_actor<caf::replies_to<v1::CheckRequest>::with<v1::CheckResponse>>;

/// A snapshot whose scans come to an end when the node stops: a walk over a large store must not hold it up.
class stoppable_reader final : public core::table_reader {
 public:
  stoppable_reader(const core::table_reader& tables, const service_context& context)
      : tables_(tables), context_(context) {}

  [[nodiscard]] std::optional<std::string_view> get(core::table where, std::string_view key) const override {
    return tables_.get(where, key);
  }
  void scan(core::table where, std::string_view from, const core::scan_visitor& visit) const override {
    tables_.scan(where, from, stopping(visit));
  }
  void scan_back(core::table where, std::string_view before, const core::scan_visitor& visit) const override {
    tables_.scan_back(where, before, stopping(visit));
  }
  [[nodiscard]] std::uint64_t size(core::table where) const override { return tables_.size(where); }

 private:
  [[nodiscard]] core::scan_visitor stopping(const core::scan_visitor& visit) const {
    return [this, &visit](std::string_view key, std::string_view value) {
      return !context_.is_stopping && visit(key, value);
    };
  }

  const core::table_reader& tables_;
  const service_context& context_;
};

/// Walks all tables once, on its own thread, and ends.
checker_actor::behavior_type checker(checker_actor::pointer self, service_context_ptr context) {
  return {
      guarded(self,
              [self, context = std::move(context)](const v1::CheckRequest&) -> caf::result<v1::CheckResponse> {
                self->quit();
                const auto snapshot = context->store->read();
                auto found = core::check(stoppable_reader(*snapshot, *context));
                if (context->is_stopping) return make_error(node_is_stopping());  // it has not seen everything
                return found;
              }),
  };
}

std::chrono::milliseconds activity_period_of(const v1::StatusRequest& request) {
  if (request.activity_period_ms() == 0) return metrics::activity::period;
  return std::chrono::milliseconds{request.activity_period_ms()};
}

/// Never 0, which a member has before its first entry, and which clients take for no time.
std::int64_t log_time_for_clients(const service_context& context) {
  return std::max<std::int64_t>(log_now_unix_ms(context), 1);
}

v1::StatusResponse describe_tables(const service_context& context) {
  const auto snapshot = context.store->read();
  v1::StatusResponse status = core::summarize(*snapshot);
  core::add_limits(*snapshot, context.usage->report(), status);
  core::combine_rare_types(status);
  core::add_webhooks(*snapshot, status);
  status.set_is_paused(core::is_paused_by_restore(*snapshot));
  if (snapshot->get(core::table::meta, core::file_ledger_key)) {
    *status.mutable_files() = core::read_file_ledger(*snapshot).totals();
    status.mutable_files()->set_bytes_max(context.file_bytes_max);
    status.mutable_files()->set_trouble(context.file_store_trouble.get());
  }
  return status;
}

/// Counts hung handlers and blocked workers, and returns the workers at which tasks wait because of them.
std::vector<v1::Worker> add_worker_health(const service_context& context, v1::StatusResponse& status) {
  auto unhealthy = context.sessions->list_unhealthy();
  for (const v1::Worker& worker : unhealthy) {
    status.set_hung_handlers(status.hung_handlers() + static_cast<std::uint64_t>(worker.hung_handlers_size()));
    status.set_slots_hung(status.slots_hung() + static_cast<std::uint64_t>(worker.hung_size()));
    status.set_workers_blocked(status.workers_blocked() + (worker.is_blocked() ? 1 : 0));
  }
  try {
    return core::find_delaying_workers(*context.store->read(), std::move(unhealthy));
  } catch (const core::table_error&) {
    return {};  // a damaged node must still answer
  }
}

core::conversion_notice conversion_notice_of(const service_context& context) {
  try {
    return core::read_conversion_notice(*context.store->read());
  } catch (const core::table_error&) {
    return {};  // a damaged node must still answer
  }
}

void add_notices(const service_context& context, const persistence::storage_figures& figures,
                 v1::StatusResponse& status) {
  const auto damage = context.store->damage();
  const auto find_largest_work = [&context] {
    try {
      return core::find_largest_work(*context.store->read());
    } catch (const core::table_error&) {
      return core::large_work{};  // a damaged node must still answer
    }
  };
  notice_facts facts{damage ? damage->message : "", figures.file_bytes, two_databases_bytes(figures),
                     context.copy_ended_unix_ms,    find_largest_work,  add_worker_health(context, status)};
  if (const auto health = context.health.lock()) facts.health = health->signs();
  facts.conversion = conversion_notice_of(context);
  facts.has_lost_file = persistence::is_lost_file(damage);
  facts.is_overwritten = persistence::is_overwritten(damage);
  const auto cluster = context.cluster ? context.cluster->status() : v1::ClusterStatusResponse{};
  for (auto& notice : operator_notices(status, cluster, facts)) *status.add_notices() = std::move(notice);
}

std::uint64_t cluster_id_of(const service_context& context) {
  try {
    return core::read_cluster_id(*context.store->read());
  } catch (const core::table_error&) {
    return 0;  // a damaged node must still answer
  }
}

}  // namespace

v1::StatusResponse describe_node(const service_context& context, std::chrono::steady_clock::time_point started_at,
                                 const v1::StatusRequest& request) {
  v1::StatusResponse status;
  try {
    status = describe_tables(context);
  } catch (const core::table_error&) {
    if (!context.store->damage()) throw;  // a damaged node must still say that it is damaged
  }
  const auto uptime = std::chrono::steady_clock::now() - started_at;
  status.set_version(context.version);
  status.set_uptime_ms(std::chrono::duration_cast<std::chrono::milliseconds>(uptime).count());
  status.set_role(context.cluster ? context.cluster->status().role() : "standalone");
  const auto totals = context.sessions->sum();
  status.set_slots_total(totals.slots);
  status.set_slots_used(totals.used);
  const auto figures = context.store->figures();
  status.set_storage_used_bytes(figures.used_bytes);
  status.set_storage_map_bytes(figures.map_bytes);
  status.set_storage_room_bytes(figures.room_bytes);
  status.set_storage_limit_bytes(figures.limit_bytes);
  status.set_storage_purge_bytes(context.purge_above_bytes);
  status.set_is_storage_full(context.store->is_nearly_full());
  status.set_subscribers(context.subscribers);
  status.set_data_dir(context.config.node.data_dir);
  status.set_clock_ahead_of_log_ms(context.time->clock_ahead_ms(read_clocks(context)));
  status.set_now_unix_ms(read_clocks(context).wall_unix_ms);
  *status.mutable_history() = context.history.get();
  status.set_last_backup_unix_ms(context.last_backup_unix_ms);
  status.set_certificate_expiry_unix_ms(context.certificate_expiry_unix_s * 1000);
  add_notices(context, figures, status);
  if (context.probe != nullptr && request.activity_periods() != 0)
    context.probe->recent_activity(request.activity_periods(), log_now_unix_ms(context), *status.mutable_activity(),
                                   activity_period_of(request));
  return status;
}

caf::result<v1::HelloResponse, node_directory> node_state::serve(v1::HelloRequest& request) {
  if (request.protocol_version() != protocol_version) {
    return refuse(*context, name,
                  {errc::failed_precondition,
                   "this node uses protocol version " + std::to_string(protocol_version) + ", but the client uses " +
                       std::to_string(request.protocol_version()),
                   "protocol_version"});
  }
  if (context->is_stopping) return refuse(*context, name, node_is_stopping());
  v1::HelloResponse response;
  response.set_protocol_version(protocol_version);
  response.set_version(context->version);
  response.set_incarnation(context->incarnation);
  response.set_cluster_id(cluster_id_of(*context));
  response.set_log_unix_ms(log_time_for_clients(*context));
  *response.mutable_leadership() = leadership_of(*context);
  auto& limits = *response.mutable_limits();
  limits.set_message_bytes_max(message_bytes_max(context->limits));
  limits.set_payload_bytes_max(context->limits.payload_bytes_max);
  limits.set_batch_items_max(batch_items_max);
  limits.set_plan_steps_max(context->limits.plan_steps_max);
  limits.set_heartbeat_interval_ms(context->config.workers.heartbeat_interval_ms);
  limits.set_worker_grace_ms(context->config.workers.grace_ms);
  config::logger(name)->debug("hello client={}", request.client().substr(0, 128));
  return {std::move(response), directory};
}

caf::result<v1::PingResponse> node_state::serve(v1::PingRequest& request) {
  // Only a failed ping makes a client with prefer = "any" go to another node, in every release. Its subscriptions end
  // with the connection. Clients that only read may stay, because they need no quorum.
  const auto& sender = self->current_sender();
  const auto why = context->cluster ? context->cluster->wait_refusal() : std::nullopt;
  if (why && sender && context->processes->awaits_news(wire_id_of(self->system(), sender->node())))
    return refuse(*context, name, *why);
  v1::PingResponse response;
  response.set_nonce(request.nonce());
  response.set_log_unix_ms(log_time_for_clients(*context));
  *response.mutable_leadership() = leadership_of(*context);
  return response;
}

caf::result<v1::StatusResponse> node_state::serve(v1::StatusRequest& request) {
  if (!metrics::activity::has_period(activity_period_of(request)))
    return refuse(*context, name, {errc::invalid_argument, "must be 5000, 30000 or 600000", "activity_period_ms"});
  return describe_node(*context, started_at, request);
}

caf::result<v1::CheckResponse> node_state::serve(v1::CheckRequest&) {
  if (context->is_stopping) return refuse(*context, name, node_is_stopping());
  if (check) {
    return refuse(*context, name,
                  {errc::resource_exhausted, "a check is already running: try again when it has finished", {}});
  }
  check = self->make_response_promise<v1::CheckResponse>();
  auto promise = *check;
  when_answered(
      self, self->request(self->spawn<caf::detached>(checker, context), check_time_max, v1::CheckRequest{}),
      [this, promise](v1::CheckResponse& response) mutable {
        check.reset();
        promise.deliver(std::move(response));
      },
      [this, promise](caf::error& failure) mutable {
        check.reset();
        promise.deliver(std::move(failure));
      });
  return promise;
}

void node_state::on_exit(const caf::exit_msg& message) {
  if (check) check->deliver(make_error(node_is_stopping()));
  check.reset();
  self->quit(message.reason);
}

node_actor::behavior_type node(node_actor::stateful_pointer<node_state> self, service_context_ptr context,
                               node_directory directory) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.directory = std::move(directory);
  self->set_exit_handler([&state](const caf::exit_msg& message) { state.on_exit(message); });
  return serve_operations<node_actor>(state);
}

}  // namespace hive
