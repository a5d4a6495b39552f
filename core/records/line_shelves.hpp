#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/records/signature_line.hpp"

namespace hive::core {

/// The order in which offers reach lines. `turn` and `queue_row` are set only while queues have weights.
struct line_rank {
  std::uint64_t turn = 0;
  std::string_view queue_row;
  ready_head head;
  friend auto operator<=>(const line_rank&, const line_rank&) = default;  // NOLINT(modernize-use-nullptr): false alarm
};

/// The shelved lines of limit keys; see core/admission/lines.hpp. A shelf holds the lines of one key that open and
/// close together. Neither a line nor its queue may change while the line is here.
class line_shelves {
 public:
  [[nodiscard]] bool is_empty() const { return lines_.empty(); }

  /// `type`: of the line's tasks. It is null if their queue or type lets nothing start, and must outlive the entry.
  void add(signature_line& line, const limited_key& queue, const std::string* type);
  void remove(signature_line& line, const limited_key& queue);
  /// Call when the key's room has changed.
  void open_or_close(const limited_key& key);

  /// The shelved lines of a queue; with `worker_signature`, only those beside that one.
  [[nodiscard]] std::vector<signature_line*> lines_of(const limited_key& queue, std::uint32_t worker_signature) const;
  [[nodiscard]] std::vector<signature_line*> all_lines() const;

  /// Whether lines are ranked by their queues' turns. It may change only while no line is shelved.
  [[nodiscard]] bool is_by_turn() const { return is_by_turn_; }
  void set_by_turn(bool is_by_turn) { is_by_turn_ = is_by_turn; }
  /// Places are comparable only under the same aging, so open shelves are ranked for each aging_ms. Turns are under 0.
  [[nodiscard]] std::vector<std::int64_t> open_agings() const;
  /// The first line on an open shelf.
  [[nodiscard]] std::optional<line_rank> first_open(std::int64_t aging_ms) const;

  /// The ready tasks on open shelves.
  [[nodiscard]] std::uint64_t startable() const { return startable_; }
  /// How that number has changed for each type since the last call. Unsigned arithmetic wraps back.
  std::map<std::string, std::uint64_t> take_startable_changes();

 private:
  struct shelf {
    bool is_open = false;
    bool is_counted_open = false;  // in take_startable_changes()
    std::set<line_rank> ranks;
    std::optional<line_rank> shown;  // the first one, while the shelf is open
    std::uint64_t ready = 0;
    std::map<std::string, std::uint64_t> ready_by_type;
  };
  /// The key, then units, is_exempt and is_waking as in line_id, then the aging.
  using shelf_id = std::tuple<const limited_key*, std::uint32_t, bool, bool, std::int64_t>;
  using shelf_map = std::map<shelf_id, shelf>;

  struct shelved_line {
    const std::string* type = nullptr;  // null: it is on no shelf, and the rest is not set
    shelf_map::iterator place;
    line_rank rank;
  };

  void count_ready(shelf& on, const std::string& type, std::uint64_t delta);
  void show(shelf_map::value_type& one);

  // Addresses order these only for look-ups.
  shelf_map shelves_;
  /// By queue and worker signature.
  std::map<std::tuple<const limited_key*, std::uint32_t, signature_line*>, shelved_line> lines_;
  std::set<shelf*> toggled_;  // since take_startable_changes()

  std::map<std::int64_t, std::set<line_rank>> open_;
  std::map<std::string, std::uint64_t> startable_changes_;
  std::uint64_t startable_ = 0;
  bool is_by_turn_ = false;
};

}  // namespace hive::core
