#include "plan_files/yaml/yaml_tree.hpp"

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <unordered_set>

#include "plan_files/yaml/yaml_events.hpp"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {
namespace {

using content = yaml_node::content;
using kind = yaml_node::kind;

constexpr std::size_t depth_max = 100;
constexpr std::uint64_t merged_entries_max = 10'000'000;
constexpr std::string_view merge_key = "<<";
constexpr std::string_view core_tags = "tag:yaml.org,2002:";

std::string_view to_view(const yaml_char_t* text) {
  return text == nullptr ? std::string_view{} : std::string_view{reinterpret_cast<const char*>(text)};
}

/// Tags that say of a value what it is anyway are left out: the core ones of its kind.
std::string foreign_tag(const yaml_char_t* tag, std::string_view own) {
  const std::string_view text = to_view(tag);
  const bool is_own = text.starts_with(core_tags) && text.substr(core_tags.size()) == own;
  return std::string{is_own ? std::string_view{} : text};
}

/// YAML's tag `!` makes a number text, as in `! 3.10`. Before anything else, it could be a negation that lacks quotes.
bool is_number_as_text(const yaml_char_t* tag, std::string_view text) {
  return to_view(tag) == "!" && text.find_first_of("0123456789") == 0 &&
         text.find_first_not_of("0123456789.:-") == std::string_view::npos;
}

/// An empty value, or a word for none.
bool is_nothing(std::string_view plain) {
  return plain.empty() || plain == "~" || plain == "null" || plain == "Null" || plain == "NULL";
}

/// Makes a tree of the parser's events; hands the items of the root's `steps` out one by one.
class tree_builder {
 public:
  tree_builder(std::string_view file_name, const tree_visitor& visitor) : file_name_(file_name), visitor_(visitor) {}

  [[nodiscard]] const yaml_node& root() const { return root_; }

  void take(const yaml_event_t& event) {
    switch (event.type) {
      case YAML_ALIAS_EVENT:
        return add(named(event));
      case YAML_SCALAR_EVENT:
        return add(yaml_node{scalar(event)});
      case YAML_SEQUENCE_START_EVENT:
        return open(kind::list, event, event.data.sequence_start.anchor,
                    foreign_tag(event.data.sequence_start.tag, "seq"));
      case YAML_MAPPING_START_EVENT:
        return open(kind::mapping, event, event.data.mapping_start.anchor,
                    foreign_tag(event.data.mapping_start.tag, "map"));
      case YAML_MAPPING_END_EVENT:
        merge(*open_.back().held);
        return close();
      case YAML_SEQUENCE_END_EVENT:
        return close();
      default:
        return;
    }
  }

 private:
  struct open_node {
    std::shared_ptr<content> held;
    std::optional<yaml_node> key;  // of a mapping: its value is to come
    std::size_t steps = 0;         // of the list of steps: so many have been handed out
  };

  [[nodiscard]] yaml_node named(const yaml_event_t& event) const {
    const int line = line_of(event.start_mark);
    const auto found = anchors_.find(std::string{to_view(event.data.alias.anchor)});
    if (found == anchors_.end())
      refuse_line(file_name_, line, "the referenced anchor is not defined; text that begins with '*' needs quotes");
    const bool is_open =
        std::any_of(open_.begin(), open_.end(), [&](const auto& one) { return one.held == found->second; });
    if (is_open) refuse_line(file_name_, line, "an alias cannot appear inside its own anchor");
    return yaml_node{found->second};
  }

  std::shared_ptr<content> make(kind type, const yaml_event_t& event, const yaml_char_t* anchor) {
    auto made = std::make_shared<content>();
    made->type = type;
    made->line = line_of(event.start_mark);
    if (anchor != nullptr) anchors_[std::string{to_view(anchor)}] = made;
    return made;
  }

  std::shared_ptr<content> scalar(const yaml_event_t& event) {
    const auto& from = event.data.scalar;
    auto made = make(kind::text, event, from.anchor);
    std::string text = text_of(event);
    made->is_plain = from.style == YAML_PLAIN_SCALAR_STYLE && from.tag == nullptr;
    if (made->is_plain && is_nothing(text)) {
      made->type = kind::null;
      return made;
    }
    made->text = std::move(text);
    if (!is_number_as_text(from.tag, made->text)) made->tag = foreign_tag(from.tag, "str");
    return made;
  }

  void open(kind type, const yaml_event_t& event, const yaml_char_t* anchor, std::string tag) {
    if (open_.size() == depth_max) {
      refuse_line(file_name_, line_of(event.start_mark),
                  "is nested deeper than " + std::to_string(depth_max) + " levels");
    }
    auto made = make(type, event, anchor);
    made->tag = std::move(tag);
    open_.push_back({std::move(made), std::nullopt, 0});
  }

  void close() {
    auto made = std::move(open_.back().held);
    open_.pop_back();
    add(yaml_node{std::move(made)});
  }

  /// The list that stands under the root's own key `steps`.
  [[nodiscard]] bool is_list_of_steps() const {
    return open_.size() == 2 && open_[1].held->type == kind::list && open_[0].key && open_[0].key->text() == "steps";
  }

  void add(yaml_node made) {
    if (open_.empty()) {
      root_ = std::move(made);
      return;
    }
    open_node& parent = open_.back();
    if (parent.held->type == kind::list) {
      if (is_list_of_steps()) {
        visitor_.on_step(parent.steps++, made);
      } else {
        parent.held->items.push_back(std::move(made));
      }
      return;
    }
    if (!parent.key) {
      parent.key = std::move(made);
      return;
    }
    if (open_.size() == 1) visitor_.on_entry(*parent.key, made);
    parent.held->entries.emplace_back(std::move(*parent.key), std::move(made));
    parent.key.reset();
  }

  [[noreturn]] void refuse_merge(const yaml_node& at) const {
    refuse_line(file_name_, at.line(), "<<: must be a mapping or a list of mappings (*NAME of an anchor &NAME)");
  }

  /// Lays what `<<` names under the mapping's own entries: its own win, then the earlier of those that are merged.
  void merge(content& mapping) {
    auto& entries = mapping.entries;
    const auto is_merge = [](const auto& entry) { return entry.first.is_plain() && entry.first.text() == merge_key; };
    const auto found = std::find_if(entries.begin(), entries.end(), is_merge);
    if (found == entries.end()) return;
    const auto [key, source] = *found;
    entries.erase(found);
    const auto second = std::find_if(entries.begin(), entries.end(), is_merge);
    if (second != entries.end()) {
      refuse_line(file_name_, second->first.line(), "<<: is given twice; merge a list: <<: [*A, *B]");
    }
    std::vector<yaml_node> sources = source.items();
    if (!source.is_list()) sources = {source};
    std::unordered_set<std::string_view> known;  // of texts that the entries share
    for (const auto& own : entries) known.insert(own.first.text());
    for (const auto& one : sources) {
      if (!one.is_mapping()) refuse_merge(key);
      for (const auto& entry : one.entries()) {
        if (++merged_entries_ > merged_entries_max) refuse_line(file_name_, key.line(), "<<: merges too many entries");
        if (known.insert(entry.first.text()).second) entries.push_back(entry);
      }
    }
  }

  std::string_view file_name_;
  const tree_visitor& visitor_;
  std::vector<open_node> open_;
  std::unordered_map<std::string, std::shared_ptr<content>> anchors_;
  std::uint64_t merged_entries_ = 0;
  yaml_node root_;
};

/// Behind the plan: its file may end with an empty document.
bool says_nothing(const yaml_event_t& event) {
  const bool is_value = event.type == YAML_SEQUENCE_START_EVENT || event.type == YAML_MAPPING_START_EVENT ||
                        event.type == YAML_ALIAS_EVENT;
  return !is_value && (event.type != YAML_SCALAR_EVENT || event.data.scalar.length == 0);
}

const content nothing;

}  // namespace

yaml_node::kind yaml_node::type() const { return (held_ ? *held_ : nothing).type; }
bool yaml_node::is_plain() const { return (held_ ? *held_ : nothing).is_plain; }
const std::string& yaml_node::text() const { return (held_ ? *held_ : nothing).text; }
const std::string& yaml_node::tag() const { return (held_ ? *held_ : nothing).tag; }
int yaml_node::line() const { return (held_ ? *held_ : nothing).line; }
const std::vector<yaml_node>& yaml_node::items() const { return (held_ ? *held_ : nothing).items; }
const std::vector<std::pair<yaml_node, yaml_node>>& yaml_node::entries() const {
  return (held_ ? *held_ : nothing).entries;
}

bool has_no_values(std::string_view text, std::string_view file_name) {
  yaml_events events{text, file_name};
  for (const yaml_event_t* event = &events.next(); event->type != YAML_STREAM_END_EVENT; event = &events.next()) {
    if (!says_nothing(*event)) return false;
  }
  return true;
}

yaml_node read_tree(std::string_view text, std::string_view file_name, const tree_visitor& visitor) {
  yaml_events events{text, file_name};
  tree_builder builder{file_name, visitor};
  const yaml_event_t* event = &events.next();
  for (; event->type != YAML_DOCUMENT_END_EVENT && event->type != YAML_STREAM_END_EVENT; event = &events.next()) {
    builder.take(*event);
  }
  if (builder.root().is_null()) {
    throw refusal{{errc::invalid_argument, std::string{file_name} + ": the plan is empty", {}}};
  }
  while (event->type != YAML_STREAM_END_EVENT) {
    event = &events.next();
    if (says_nothing(*event)) continue;
    refuse_line(file_name, line_of(event->start_mark),
                "a file can hold only one plan, but a second document starts here");
  }
  return builder.root();
}

}  // namespace hive::plan_files
