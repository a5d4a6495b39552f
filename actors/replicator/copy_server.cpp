#include "actors/replicator/copy_server.hpp"

#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <caf/typed_response_promise.hpp>

#include "actors/context/cluster_view.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "config/repeated_line.hpp"
#include "core/queries/backup_pieces.hpp"

namespace hive {
namespace {

constexpr const char* log_component = "persistence";
constexpr std::size_t listed_pieces_max = 1'000;
constexpr auto tick_interval = std::chrono::seconds(1);
/// Clients follow the leader, so they cannot close their copy at the former one. One that stays keeps reading.
constexpr auto idle_after_failover_max = std::chrono::seconds(2);

bool follows_another_node(const service_context& context) {
  if (!context.cluster) return false;
  const v1::Leadership known = context.cluster->leadership();
  return !known.is_leader() && !known.endpoint().empty();
}

/// Keeps the node from removing pieces from the file store while it lives.
class removal_pause {
 public:
  explicit removal_pause(service_context_ptr context) : context_(std::move(context)) { ++context_->backups_with_files; }
  ~removal_pause() { --context_->backups_with_files; }
  removal_pause(const removal_pause&) = delete;
  removal_pause& operator=(const removal_pause&) = delete;

 private:
  service_context_ptr context_;
};

/// One copy. It waits for the disk, so each has an actor of its own.
struct copier_state {
  static inline const char* const name = "copy_server";

  result<copy_info> open(const service_context_ptr& context, bool with_files) {
    // The pause begins first, so that every piece that the copy names is still in the store.
    if (with_files) pause.emplace(context);
    auto opened = context->store->open_copy();
    if (!opened) {
      error why = opened.failure();
      // With a field, clients do not retry: a full disk stays full until somebody makes room.
      if (why.code == errc::resource_exhausted) why.field = "storage";
      return why;
    }
    copy = *std::move(opened);
    if (with_files) {
      const auto listed =
          copy->inspect([this](const core::table_reader& tables) { pieces = core::list_backup_pieces(tables); });
      if (!listed) return listed.failure();
    }
    copy_info made{.bytes = copy->bytes(), .pieces = pieces.size()};
    for (const v1::BackupPiece& piece : pieces) made.piece_bytes += piece.bytes();
    return made;
  }

  [[nodiscard]] result<copy_bytes> read(const read_copy& request) const {
    if (request.lists_pieces) {
      copy_bytes page;
      for (std::uint64_t i = request.offset; i < pieces.size() && page.pieces.size() < listed_pieces_max; ++i)
        page.pieces.push_back(pieces[i]);
      return page;
    }
    if (request.offset > copy->bytes()) {
      return error{errc::invalid_argument,
                   "offset " + std::to_string(request.offset) + " is beyond the copy's " +
                       std::to_string(copy->bytes()) + " bytes",
                   "offset"};
    }
    const std::size_t wanted = request.bytes_max == 0 ? copy_bytes_max : std::min(request.bytes_max, copy_bytes_max);
    const auto size = static_cast<std::size_t>(std::min<std::uint64_t>(wanted, copy->bytes() - request.offset));
    auto data = copy->read(request.offset, size);
    if (!data) return data.failure();
    return copy_bytes{std::move(*data), request.offset + size == copy->bytes()};
  }

  std::optional<removal_pause> pause;
  std::shared_ptr<persistence::store_copy> copy;
  std::vector<v1::BackupPiece> pieces;
};

using copier_actor =
    caf::typed_actor<caf::replies_to<open_copy>::with<copy_info>, caf::replies_to<read_copy>::with<copy_bytes>>;

copier_actor::behavior_type copier(copier_actor::stateful_pointer<copier_state> self, service_context_ptr context) {
  return {guarded(self,
                  [self, context = std::move(context)](open_copy request) -> caf::result<copy_info> {
                    return to_caf(self->state.open(context, request.with_files));
                  }),
          guarded(self, [self](const read_copy& request) -> caf::result<copy_bytes> {
            return to_caf(self->state.read(request));
          })};
}

struct copy_server_state {
  static inline const char* const name = "copy_server";

  caf::result<copy_info> on_open(open_copy request);
  caf::result<copy_bytes> on_read(const read_copy& request);
  void drop(std::uint64_t id);
  void on_tick();
  void on_exit(const caf::exit_msg& message);

  struct holder {
    copier_actor copier;
    caf::typed_response_promise<copy_info> opener;
    bool began_at_follower = false;
    std::optional<caf::actor_clock::time_point> read_at = {};  // none while it is being opened
  };

  copy_server_actor::stateful_pointer<copy_server_state> self = nullptr;
  service_context_ptr context;
  bool is_threaded = true;
  std::map<std::uint64_t, holder> holders;
  bool is_ticking = false;
  std::uint64_t next_id = 1;
  config::repeated_line failure_line;
};

caf::result<copy_info> copy_server_state::on_open(open_copy request) {
  if (context->is_stopping) return refuse(*context, name, node_is_stopping());
  if (holders.size() >= copies_max) {
    return refuse(*context, name,
                  {errc::resource_exhausted,
                   "there are " + std::to_string(holders.size()) + " copies of the state in use: try again later",
                   {}});
  }
  const std::uint64_t id = next_id++;
  const auto worker = is_threaded ? self->spawn<caf::detached>(copier, context) : self->spawn(copier, context);
  auto answer = self->make_response_promise<copy_info>();
  holders[id] = {worker, answer, follows_another_node(*context)};
  when_answered(
      self, self->request(worker, caf::infinite, request),
      [this, id](copy_info made) {
        made.id = id;
        holders.at(id).read_at = self->clock().now();
        holders.at(id).opener.deliver(made);
        if (!std::exchange(is_ticking, true)) self->delayed_send(self, tick_interval, caf::tick_atom::value);
      },
      [this, id](const caf::error& failure) {
        // Whoever asks for it goes on asking.
        const error why = to_error(failure);
        if (failure_line.allows(to_string(why.code), std::chrono::steady_clock::now()))
          config::logger(log_component)->warn("cannot copy the store: {}", to_string(why));
        holders.at(id).read_at = self->clock().now();
        holders.at(id).opener.deliver(failure);
        drop(id);
      });
  return answer;
}

caf::result<copy_bytes> copy_server_state::on_read(const read_copy& request) {
  const auto found = holders.find(request.id);
  if (found == holders.end() || !found->second.read_at) {
    return make_error({errc::not_found,
                       "there is no copy " + std::to_string(request.id) + ": it was released, it was idle for " +
                           std::to_string(copy_idle_max.count()) +
                           " minutes, the leader changed, or the node restarted",
                       {}});
  }
  found->second.read_at = self->clock().now();
  return self->delegate(found->second.copier, request);
}

void copy_server_state::drop(std::uint64_t id) {
  const auto found = holders.find(id);
  if (found == holders.end() || !found->second.read_at) return;
  self->send_exit(found->second.copier, caf::exit_reason::user_shutdown);
  holders.erase(found);
}

void copy_server_state::on_tick() {
  const auto now = self->clock().now();
  const bool is_follower = follows_another_node(*context);
  for (auto one = holders.begin(); one != holders.end();) {
    const auto& [id, held] = *one++;
    const std::chrono::seconds idle_max =
        is_follower && !held.began_at_follower ? idle_after_failover_max : copy_idle_max;
    if (held.read_at && now - *held.read_at >= idle_max) drop(id);
  }
  is_ticking = !holders.empty();
  if (is_ticking) self->delayed_send(self, tick_interval, caf::tick_atom::value);
}

void copy_server_state::on_exit(const caf::exit_msg& message) {
  for (auto& [id, held] : holders) {
    if (!held.read_at) held.opener.deliver(make_error(node_is_stopping()));
    self->send_exit(held.copier, caf::exit_reason::user_shutdown);
  }
  self->quit(message.reason);
}

copy_server_actor::behavior_type copy_server(copy_server_actor::stateful_pointer<copy_server_state> self,
                                             service_context_ptr context, bool is_threaded) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.is_threaded = is_threaded;
  // An id of another node, or of an earlier start of this one, must not name another copy here.
  state.next_id = state.context->incarnation + 1;
  std::error_code ignored;  // releases up to 1.2.0 kept their copies on the disk
  std::filesystem::remove_all(std::filesystem::path(state.context->config.node.data_dir) / "copies", ignored);
  self->set_exit_handler([&state](const caf::exit_msg& message) { state.on_exit(message); });
  return {
      guarded(self, [&state](open_copy request) { return state.on_open(request); }),
      guarded(self, [&state](const read_copy& request) { return state.on_read(request); }),
      guarded(self, [&state](drop_copy request) { state.drop(request.id); }),
      guarded(self, [&state](caf::tick_atom) { state.on_tick(); }),
  };
}

}  // namespace

copy_server_actor spawn_copy_server(caf::actor_system& system, service_context_ptr context, bool is_threaded) {
  return system.spawn(copy_server, std::move(context), is_threaded);
}

}  // namespace hive
