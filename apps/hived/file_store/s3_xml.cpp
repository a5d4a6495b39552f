#include "apps/hived/file_store/s3_xml.hpp"

#include <pugixml.hpp>

namespace hive::apps {

std::string xml_text_of(std::string_view document, std::string_view name) {
  pugi::xml_document tree;
  // After a mistake, the tree has what came before it.
  tree.load_buffer(document.data(), document.size(), pugi::parse_default | pugi::parse_trim_pcdata);
  return tree.find_node([name](pugi::xml_node one) { return one.name() == name; }).child_value();
}

std::optional<s3_listing> read_s3_listing(std::string_view document) {
  pugi::xml_document raw;
  pugi::xml_document decoded;
  if (!raw.load_buffer(document.data(), document.size(), pugi::parse_cdata | pugi::parse_trim_pcdata) ||
      !decoded.load_buffer(document.data(), document.size()))
    return std::nullopt;
  const pugi::xml_node head = decoded.child("ListBucketResult");
  if (head.empty()) return std::nullopt;
  s3_listing page{.objects = {},
                  .next_token = head.child_value("NextContinuationToken"),
                  .is_truncated = head.child("IsTruncated").text().as_bool()};
  for (const pugi::xml_node one : raw.child("ListBucketResult").children("Contents")) {
    page.objects.push_back(
        {one.child_value("Key"), one.child_value("ETag"), one.child_value("Size"), one.child_value("LastModified")});
  }
  return page;
}

}  // namespace hive::apps
