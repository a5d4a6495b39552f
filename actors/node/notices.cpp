#include "actors/node/notices.hpp"

#include <algorithm>
#include <utility>

#include "actors/context/local_messages.hpp"
#include "base/duration.hpp"
#include "base/ids.hpp"
#include "core/explain/hung_attempts.hpp"
#include "core/expr/shell/shell_context.hpp"

namespace hive {
namespace {

class notice_list {
 public:
  notice_list(const v1::StatusResponse& status, const v1::ClusterStatusResponse& cluster, const notice_facts& facts)
      : status_(status), cluster_(cluster), facts_(facts) {}

  std::vector<v1::OperatorNotice> make() && {
    check_damage();
    check_readiness();
    check_quorum();
    check_room();
    for (const v1::ClusterMember& member : cluster_.members()) check_member(member);
    check_certificate("This node", status_.certificate_expiry_unix_ms());
    for (const v1::ClusterMember& member : cluster_.members())
      check_certificate("Node " + std::to_string(member.node_id()), member.certificate_expiry_unix_ms());
    check_copies();
    check_two_databases();
    check_workers();
    check_runs();
    check_history();
    check_conversion();
    check_file();
    check_backup();
    std::stable_partition(notices_.begin(), notices_.end(),
                          [](const v1::OperatorNotice& one) { return one.is_urgent(); });
    return std::move(notices_);
  }

 private:
  static constexpr bool urgent = true;
  static constexpr std::int64_t day_ms = 86'400'000;
  static constexpr std::uint64_t near_percent = 80;         // as in the alert HiveStorageFillsUp
  static constexpr std::uint64_t urgent_percent = 95;       // by default, purging holds a database at 91
  static constexpr std::uint64_t lag_entries_max = 10'000;  // as in the alert HiveMemberBehind
  static constexpr std::uint64_t large_work_percent = 10;
  static constexpr std::uint64_t dominant_work_percent = 50;
  static constexpr std::uint64_t unused_bytes_min = 1ULL << 30U;
  static constexpr const char* backup_command = "hivectl backup hive.backup";

  void add(const char* kind, bool is_urgent, std::string text, std::string command) {
    v1::OperatorNotice& notice = notices_.emplace_back();
    notice.set_kind(kind);
    notice.set_is_urgent(is_urgent);
    notice.set_text(std::move(text));
    notice.set_command(std::move(command));
  }

  void advise_replacement(const char* kind, std::uint64_t node_id, const std::string& problem) {
    const std::string id = std::to_string(node_id);
    add(kind, urgent,
        problem + " If the other members are healthy, stop node " + id +
            ", empty its data folder, start it, and replace it.",
        "hivectl cluster replace " + id);
  }

  [[nodiscard]] bool is_member() const { return cluster_.node_id() != 0; }
  [[nodiscard]] std::int64_t age_ms(std::int64_t unix_ms) const {
    return unix_ms == 0 ? 0 : std::max<std::int64_t>(status_.now_unix_ms() - unix_ms, 0);
  }
  [[nodiscard]] std::uint64_t used_percent_of(std::uint64_t bytes) const {
    return bytes == 0 ? 0 : status_.storage_used_bytes() * 100 / bytes;
  }
  [[nodiscard]] std::string folder() const {
    const std::string& path = status_.data_dir();
    return expr::is_simple_word(path) ? path : expr::as_shell_text(path, expr::shell_context::word_start);
  }
  [[nodiscard]] std::string more_room() const {
    return status_.storage_room_bytes() < status_.storage_map_bytes() ? "Add disk space"
                                                                      : "Raise storage.map_bytes_max";
  }
  /// Whether a lack of room on this node is the whole cluster's. A leader that alone is short of room hands over.
  [[nodiscard]] bool is_room_shared() const {
    const auto is_full_leader = [](const v1::ClusterMember& one) { return one.is_leader() && one.is_storage_full(); };
    return !is_member() || cluster_.leader_id() == cluster_.node_id() ||
           std::ranges::any_of(cluster_.members(), is_full_leader);
  }
  /// Whether the other voters that are full leave no majority. Only the leader knows.
  [[nodiscard]] bool is_quorum_full() const {
    int voters = 0;
    int full = 0;
    for (const v1::ClusterMember& member : cluster_.members()) {
      if (member.role() != v1::MEMBER_ROLE_VOTER) continue;
      ++voters;
      if (member.is_storage_full()) ++full;
    }
    return full != 0 && 2 * full >= voters;
  }
  [[nodiscard]] std::string effect_of_full_members() const {
    return is_quorum_full() ? "New work is refused until a majority of the voters has room."
                            : "The cluster takes new work while its leader and a majority of the voters have room.";
  }
  [[nodiscard]] std::int64_t oldest_task_age_ms() const {
    const v1::HistoryDepth& history = status_.history();
    return std::max({age_ms(history.completed_since_unix_ms()), age_ms(history.failed_since_unix_ms()),
                     age_ms(history.keyed_since_unix_ms())});
  }

  void check_damage() {
    if (facts_.damage.empty()) return;
    // A node that has lost its files must not be stopped for a repair, because only it can still read them.
    std::string rescue = facts_.has_lost_file ? "hivectl backup FILE" : "hivectl storage repair --data-dir " + folder();
    if (facts_.is_overwritten) rescue = "hivectl restore FILE --data-dir DIR";
    add("damage", urgent, "This node takes no more writes, and its counts may be incomplete: " + facts_.damage,
        is_member() ? "hivectl cluster replace " + std::to_string(cluster_.node_id()) : rescue);
  }

  /// The advice depends on whose room is short and on what takes it. Deleting data cannot cure one member's disk.
  void check_room() {
    const bool is_full = status_.is_storage_full();
    const std::uint64_t percent = used_percent_of(status_.storage_limit_bytes());
    const bool is_urgent = is_full || percent >= urgent_percent;
    const bool is_short = is_urgent || (percent >= near_percent && !status_.history().is_cut_short());
    const std::string nearly_full =
        "The database has " + std::to_string(percent) + "% of the size at which it is full. ";
    if (!is_room_shared()) {
      if (is_short) advise_local_room(is_urgent, is_full ? "This member's storage is full. " : nearly_full);
      return;
    }
    const core::large_work work =
        (is_urgent || is_quorum_full()) && facts_.find_largest_work ? facts_.find_largest_work() : core::large_work{};
    const std::string problem = is_full ? "The storage is full, so new work is refused. " : is_short ? nearly_full : "";
    if (percent_of_database(work) >= dominant_work_percent) return advise_removal(problem, work);
    if (is_short) advise_purge(is_urgent, problem);
    if (is_urgent && percent_of_database(work) >= large_work_percent) advise_removal("", work);
  }

  void advise_local_room(bool is_urgent, const std::string& problem) {
    add("room", is_urgent,
        problem + more_room() + " on this member, and do not restart it while its disk is full. " +
            effect_of_full_members() + " Purge history only if the leader's status advises it.",
        "df -h " + folder());
  }

  /// Advises purging the older half of the history. A fixed age would purge nothing on a busy node. Failed tasks
  /// stay, because they include entities, whose state a purge deletes.
  void advise_purge(bool is_urgent, const std::string& problem) {
    const v1::HistoryDepth& history = status_.history();
    const std::int64_t oldest_ms =
        std::max(age_ms(history.completed_since_unix_ms()), age_ms(history.keyed_since_unix_ms()));
    if (oldest_ms == 0)
      return add(
          "room", is_urgent,
          problem + more_room() +
              ", or cancel and purge tasks. A workflow that has no room for its cleanup needs cancel --grace 1ms.",
          "hivectl task list");
    const std::int64_t minutes = std::max<std::int64_t>(oldest_ms / 2 / 60'000, 2);
    const std::string age = minutes < 120 ? std::to_string(minutes) + "m" : std::to_string(minutes / 60) + "h";
    add("room", is_urgent,
        problem + more_room() + ", or purge history. That frees the keys of those tasks, so a repeated key runs again.",
        "hivectl task purge --state completed,canceled --finished-before " + age);
  }

  [[nodiscard]] std::uint64_t percent_of_database(const core::large_work& work) const {
    return work.bytes * 100 / std::max({status_.storage_used_bytes(), work.bytes, std::uint64_t{1}});
  }

  void advise_removal(const std::string& problem, const core::large_work& work) {
    const std::string id = to_string(task_id{work.task_id});
    const std::string share =
        problem + id + " takes about " + std::to_string(percent_of_database(work)) + "% of the database";
    if (work.has_ended)
      return add("room", urgent, share + ", and has ended. " + more_room() + ", or purge it.",
                 "hivectl task purge " + id);
    add("room", urgent,
        share + ", and its steps or items cannot be purged before it ends. " + more_room() +
            ", or cancel and purge it.",
        "hivectl task get " + id);
  }

  [[nodiscard]] bool has_lost_leader() const {
    return !cluster_.members().empty() && cluster_.leader_id() == 0 && cluster_.term() != 0;
  }

  /// Says why /ready fails, unless an operator has asked for that or another notice says it.
  void check_readiness() {
    if (!facts_.health || facts_.health->stage != node_stage::serving) return;
    if (facts_.health->status.is_demoted() || !facts_.damage.empty()) return;
    // Remove the signs that have their own notices, or they would hide a hung disk.
    health_signs signs = *facts_.health;
    if (status_.is_storage_full()) {
      signs.storage_trouble.clear();
      // Replication stops on a full disk, and goes on by itself once there is room.
      if (!signs.status.failure().empty()) signs.status.set_role("standalone");
    }
    if (has_lost_leader()) signs.status.set_leader_id(cluster_.node_id());
    const auto problem = health_problem(core::health_question::ready, signs);
    if (!problem) return;
    const std::string text = "This node is not ready: " + *problem + ".";
    if (signs.write_age > write_age_max || signs.report_age > report_age_max)
      return add("node", urgent, text + " Check the disk that holds " + folder() + ".", "dmesg");
    add("node", urgent, text, is_member() ? "hivectl cluster status" : "journalctl -u hived");
  }

  void check_quorum() {
    const auto& members = cluster_.members();
    if (has_lost_leader())
      add("member", urgent, "This node knows of no leader, so it can change nothing.", "hivectl cluster status");
    const auto votes = [](const v1::ClusterMember& one) { return one.role() == v1::MEMBER_ROLE_VOTER; };
    const auto standby = std::find_if_not(members.begin(), members.end(), votes);
    if (standby != members.end() && std::count_if(members.begin(), members.end(), votes) == 2)
      add("member", !urgent,
          "The cluster has two voters, and stops if either fails. Promote the standby once it has caught up.",
          "hivectl cluster promote " + std::to_string(standby->node_id()));
  }

  void check_member(const v1::ClusterMember& member) {
    const std::uint64_t id = member.node_id();
    const std::string node = "Node " + std::to_string(id);
    if (member.is_damaged()) return advise_replacement("damage", id, node + " has found damaged data. Check its disk.");
    if (!member.refusal().empty()) return advise_replacement("member", id, node + " has lost acknowledged data.");
    if (member.is_storage_full() && member.is_linked() && !member.lacks_snapshot_room() && !status_.is_storage_full())
      return add("room", urgent, node + " is full. Give it room. " + effect_of_full_members(),
                 "hivectl --endpoint " + member.endpoint() + " status");
    if (member.lacks_snapshot_room())
      return advise_replacement("member", id,
                                node +
                                    " needs a snapshot, which does not fit on its disk. Give it room, or replace it if "
                                    "its disk can hold one database.");
    if (member.trouble() == other_rules_trouble) {
      add("member", urgent, node + " is unreachable: " + other_rules_trouble + ".", "hivectl cluster status");
    } else if (!member.is_linked()) {
      add("member", member.role() == v1::MEMBER_ROLE_VOTER,
          node + " is unreachable. Start it, or check the network to " + member.endpoint() + ".",
          "hivectl cluster status");
    } else if (member.lag() > lag_entries_max) {
      add("member", !urgent,
          node + " is " + std::to_string(member.lag()) +
              " entries behind. If it does not catch up, check its disk and network.",
          "hivectl cluster status");
    }
  }

  void check_certificate(const std::string& node, std::int64_t expiry_unix_ms) {
    const std::int64_t left_ms = expiry_unix_ms - status_.now_unix_ms();
    if (expiry_unix_ms == 0 || left_ms >= certificate_notice_days * day_ms) return;
    const std::string when = left_ms > 0 ? "expires in " + format_duration_ms(left_ms) : "has expired";
    add("certificate", left_ms < 7 * day_ms,
        node + "'s certificate or its CA " + when +
            ". Renew it (a CA needs --authority), and copy the new files over the old ones.",
        "hivectl tls rotate");
  }

  void check_copies() {
    const std::int64_t ended = facts_.copy_ended_unix_ms;
    if (ended <= status_.last_backup_unix_ms() || age_ms(ended) > day_ms) return;
    add("room", urgent,
        "A backup or snapshot was ended " + format_duration_ms(age_ms(ended)) + " ago to make room. " + more_room() +
            ", or back up when the node is less busy.",
        backup_command);
  }

  void check_two_databases() {
    if (status_.is_storage_full() && !is_room_shared()) return;
    const std::uint64_t fitting = facts_.two_databases_bytes;
    const std::uint64_t largest =
        status_.storage_purge_bytes() != 0 ? status_.storage_purge_bytes() : status_.storage_limit_bytes();
    if (is_member() && largest <= fitting + fitting / 10 && used_percent_of(fitting) > 110)
      return add("room", !urgent,
                 "Unfinished and recent work has nearly filled half of the disk, or more. A member that is away for "
                 "long may have to be replaced by hand. Add disk space or workers.",
                 "df -h " + folder());
    // The threshold follows the free disk space with a delay, and `fitting` has a margin.
    if (!is_member() || largest <= fitting + fitting / 10 || used_percent_of(fitting) < near_percent) return;
    const std::uint64_t room = std::max<std::uint64_t>(status_.storage_room_bytes(), 1);
    add("room", !urgent,
        "The database can outgrow half of its disk, and a member that needs a snapshot must then be replaced by hand. "
        "Add disk space, or keep less history: set storage.keep_percent_max = " +
            std::to_string((fitting * 100 + room / 2) / room) + " on every member.",
        "df -h " + folder());
  }

  /// A blocked worker may just be computing, so only hung slots are urgent, once a worker has no others.
  void check_workers() {
    const std::vector<v1::Worker>& workers = facts_.delaying_workers;
    if (workers.empty()) return;
    const auto stuck = std::ranges::find_if(workers, [](const v1::Worker& one) {
      return !one.hung().empty() && std::cmp_greater_equal(one.hung_size(), one.spec().slots());
    });
    const v1::Worker& named = stuck != workers.end() ? *stuck : workers.front();
    const bool is_alone = workers.size() == 1;
    const std::string which =
        is_alone ? "a hung or blocked worker" : std::to_string(workers.size()) + " hung or blocked workers";
    add("worker", stuck != workers.end(), "Tasks are waiting for " + which + ". " + core::describe_lost_slots(named),
        is_alone ? "hivectl worker get " + to_string(worker_id{named.id()}) : "hivectl worker list");
  }

  void check_runs() {
    if (status_.stalled_tasks() == 0) return;
    add("run", !urgent,
        "Runs that have used up their attempts, and wait for a retry or cancel: " +
            std::to_string(status_.stalled_tasks()) + ".",
        "hivectl task list --parked");
  }

  void check_history() {
    if (!status_.history().is_cut_short() || !is_room_shared()) return;
    add("history", !urgent,
        "History is purged before its retention ends, to make room. Give the database more room, or shorten the "
        "retention of the queues that matter least.",
        "hivectl queue list");
  }

  void check_conversion() {
    const core::conversion_notice& notice = facts_.conversion;
    if (notice.time_unix_ms != 0 && age_ms(notice.time_unix_ms) <= day_ms)
      add("upgrade", !urgent, notice.text, "hivectl task list");
  }

  void check_file() {
    const std::uint64_t used = status_.storage_used_bytes();
    if (facts_.file_bytes < used + std::max(2 * used, unused_bytes_min)) return;
    add("room", !urgent,
        "Only " + std::to_string(used_percent_of(facts_.file_bytes)) +
            "% of the database file is in use. To give the rest back to the disk, stop this node and compact it.",
        "hivectl storage compact --data-dir " + folder());
  }

  /// A daily backup may be late without a notice, and a node's first days need none.
  void check_backup() {
    const std::int64_t last = status_.last_backup_unix_ms();
    const std::int64_t unsaved_ms =
        last != 0
            ? age_ms(last)
            : std::max({status_.uptime_ms(), oldest_task_age_ms(), age_ms(status_.history().events_since_unix_ms())});
    if (unsaved_ms <= 2 * day_ms) return;
    add("backup", !urgent,
        last == 0 ? "This node knows of no backup." : "The last backup is " + format_duration_ms(unsaved_ms) + " old.",
        backup_command);
  }

  const v1::StatusResponse& status_;
  const v1::ClusterStatusResponse& cluster_;
  const notice_facts& facts_;
  std::vector<v1::OperatorNotice> notices_;
};

}  // namespace

std::vector<v1::OperatorNotice> operator_notices(const v1::StatusResponse& status,
                                                 const v1::ClusterStatusResponse& cluster, const notice_facts& facts) {
  return notice_list{status, cluster, facts}.make();
}

}  // namespace hive
