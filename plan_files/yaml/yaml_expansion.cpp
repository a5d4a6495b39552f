#include "plan_files/yaml/yaml_expansion.hpp"

#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "plan_files/yaml/yaml_events.hpp"

namespace hive::plan_files {
namespace {

/// The limit of read_tree(). libyaml slows down with depth, so it applies here too.
constexpr std::size_t measured_depth_max = 100;

struct measured_node {
  expanded_size size{1, 0};
  std::string word;  // of a short scalar, which may be a key
  std::uint64_t items = 0;
  // Of a mapping that may be a plan:
  expanded_size defaults;
  std::uint64_t steps = 0;
};

class expansion_meter {
 public:
  expansion_meter(std::string_view file_name, const expanded_size& most) : file_name_(file_name), most_(most) {}

  [[nodiscard]] const expanded_size& total() const { return total_; }
  [[nodiscard]] bool is_too_deep() const { return open_.size() > measured_depth_max; }

  void take(const yaml_event_t& event) {
    line_ = line_of(event.start_mark);
    switch (event.type) {
      case YAML_ALIAS_EVENT:
        return add(anchors_[name_of(event.data.alias.anchor)], {});
      case YAML_SCALAR_EVENT:
        return add(scalar(event), name_of(event.data.scalar.anchor));
      case YAML_SEQUENCE_START_EVENT:
        return open_.push_back({{}, name_of(event.data.sequence_start.anchor), false, std::nullopt});
      case YAML_MAPPING_START_EVENT:
        return open_.push_back({{}, name_of(event.data.mapping_start.anchor), true, std::nullopt});
      case YAML_SEQUENCE_END_EVENT:
      case YAML_MAPPING_END_EVENT:
        return close();
      default:
        return;
    }
  }

 private:
  struct collection {
    measured_node node;
    std::string anchor;
    bool is_mapping = false;
    std::optional<measured_node> key;  // whose value comes next
  };

  static std::string name_of(const yaml_char_t* anchor) {
    return anchor == nullptr ? std::string{} : std::string{reinterpret_cast<const char*>(anchor)};
  }

  static measured_node scalar(const yaml_event_t& event) {
    constexpr std::size_t word_bytes_max = 8;
    measured_node node;
    node.size.bytes = event.data.scalar.length;
    if (node.size.bytes <= word_bytes_max) node.word = text_of(event);
    return node;
  }

  void grow(expanded_size& size, const expanded_size& more) const {
    size.values += more.values;
    size.bytes += more.bytes;
    if (size.values <= most_.values && size.bytes <= most_.bytes) return;
    refuse_line(file_name_, line_,
                "the plan is too large for the node to read once its aliases and defaults are expanded; submit it "
                "with hivectl");
  }

  void close() {
    collection closed = std::move(open_.back());
    open_.pop_back();
    measured_node& node = closed.node;
    if (closed.is_mapping) grow(node.size, {node.defaults.values * node.steps, node.defaults.bytes * node.steps});
    add(node, closed.anchor);
  }

  void add(const measured_node& node, const std::string& anchor) {
    if (!anchor.empty()) anchors_[anchor] = node;
    if (open_.empty()) return grow(total_, node.size);
    collection& parent = open_.back();
    grow(parent.node.size, node.size);
    if (!parent.is_mapping) {
      ++parent.node.items;
      take_plan_keys(node, parent.node);  // for a list of merged mappings
    } else if (!parent.key) {
      parent.key = node;
    } else {
      add_entry(*parent.key, node, parent.node);
      parent.key.reset();
    }
  }

  void add_entry(const measured_node& key, const measured_node& value, measured_node& mapping) const {
    grow(mapping.size, {0, key.size.bytes * value.size.values});
    if (key.word == "defaults") grow(mapping.defaults, value.size);
    if (key.word == "steps" || key.word == "finally") mapping.steps += value.items;
    if (key.word == "<<") take_plan_keys(value, mapping);
  }

  void take_plan_keys(const measured_node& from, measured_node& to) const {
    grow(to.defaults, from.defaults);
    to.steps += from.steps;
  }

  std::string_view file_name_;
  expanded_size most_;
  expanded_size total_;
  std::vector<collection> open_;
  std::unordered_map<std::string, measured_node> anchors_;
  int line_ = 0;
};

}  // namespace

expanded_size measure_expansion(std::string_view text, std::string_view file_name, const expanded_size& most) {
  yaml_events events{text, file_name};
  expansion_meter meter{file_name, most};
  for (const auto* event = &events.next(); event->type != YAML_STREAM_END_EVENT; event = &events.next()) {
    meter.take(*event);
    if (meter.is_too_deep()) refuse_line(file_name, line_of(event->start_mark), "is nested deeper than 100 levels");
  }
  return meter.total();
}

}  // namespace hive::plan_files
